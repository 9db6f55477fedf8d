// The compiler finds the header, which is in the SDK on macOS.
#include <zlib.h>
