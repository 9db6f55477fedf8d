// A TCP proxy that adds a fixed time to every round trip, without limiting the bandwidth. It needs Linux.
package main

import (
	"flag"
	"io"
	"log"
	"net"
	"os"
	"syscall"
	"time"
	"unsafe"
)

// The maximum number of delayed chunks of a connection. Beyond it, the proxy stops reading from the server.
const maxChunks = 4096

type chunk struct {
	due   time.Time
	bytes []byte
}

func main() {
	address := flag.String("listen", "", "the host and port of the proxy")
	target := flag.String("to", "", "the host and port of the server")
	delay := flag.Duration("delay", time.Millisecond, "the time to add")
	flag.Parse()
	if *address == "" || *target == "" {
		log.Fatal("-listen and -to are required")
	}
	listener, err := net.Listen("tcp", *address)
	if err != nil {
		log.Fatal(err)
	}
	for {
		client, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		go forward(client, *target, *delay)
	}
}

// forward delays only the responses, which needs half as many timers as a delay in each direction.
func forward(client net.Conn, target string, delay time.Duration) {
	defer client.Close()
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		io.Copy(struct{ io.Writer }{server}, struct{ io.Reader }{client}) // Splicing is slower for small messages.
	}()
	chunks := make(chan chunk, maxChunks)
	go func() {
		defer close(chunks)
		buffer := make([]byte, 64<<10)
		for {
			count, err := server.Read(buffer)
			if err != nil {
				return
			}
			chunks <- chunk{time.Now().Add(delay), append([]byte(nil), buffer[:count]...)}
		}
	}()
	clock := newTimer()
	defer clock.file.Close()
	for next := range chunks {
		clock.sleep(time.Until(next.due))
		client.Write(next.bytes)
	}
}

// A timer is a timerfd, because an idle Go program rounds its own sleeps up to a millisecond.
type timer struct {
	descriptor uintptr
	file       *os.File
}

func newTimer() timer {
	const monotonic = 1
	const flags = syscall.O_NONBLOCK | syscall.O_CLOEXEC
	descriptor, _, failure := syscall.Syscall(syscall.SYS_TIMERFD_CREATE, monotonic, flags, 0)
	if failure != 0 {
		log.Fatal(failure)
	}
	return timer{descriptor, os.NewFile(descriptor, "timer")}
}

func (t timer) sleep(duration time.Duration) {
	if duration <= 0 {
		return
	}
	setting := [2]syscall.Timespec{1: syscall.NsecToTimespec(int64(duration))}
	_, _, failure := syscall.RawSyscall6(
		syscall.SYS_TIMERFD_SETTIME, t.descriptor, 0, uintptr(unsafe.Pointer(&setting)), 0, 0, 0)
	if failure != 0 {
		log.Fatal(failure)
	}
	var expirations [8]byte
	t.file.Read(expirations[:])
}
