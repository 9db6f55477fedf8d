// The epoll and malloc functions that the gateway needs for idle and busy connections, and that Swift cannot import.
#ifdef __linux__
#include <malloc.h>
#include <sys/epoll.h>

// Reports `socket` once, when it can be read or has ended.
static inline int apus_epoll_add(int epoll, int socket) {
    struct epoll_event event = {.events = EPOLLIN | EPOLLONESHOT, .data = {.fd = socket}};
    return epoll_ctl(epoll, EPOLL_CTL_ADD, socket, &event);
}

// Returns the next ready socket, or -1. Does not wait.
static inline int apus_epoll_next(int epoll) {
    struct epoll_event event;
    return epoll_wait(epoll, &event, 1, 0) == 1 ? event.data.fd : -1;
}

// Reports `socket` whenever new input has arrived.
static inline int apus_epoll_follow(int epoll, int socket) {
    struct epoll_event event = {.events = EPOLLIN | EPOLLET, .data = {.fd = socket}};
    return epoll_ctl(epoll, EPOLL_CTL_ADD, socket, &event);
}

// The structure is packed, so Swift cannot read its fields.
static inline int apus_epoll_socket(const struct epoll_event *event) { return event->data.fd; }

// Returns free pages to the system. Glibc otherwise keeps those in the middle of its heaps.
static inline void apus_release_free_pages(void) {
#ifdef __GLIBC__
    malloc_trim(0);
#endif
}
#endif
