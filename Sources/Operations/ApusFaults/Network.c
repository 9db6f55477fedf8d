// Partitions, delay and packet loss on the TCP sockets of this process.
//
// No byte is dropped or copied. It stays in the kernel or with the writer until it is due, as with TCP on a bad
// network. A blocking call waits. An event loop must keep running, so epoll does not report a socket that is held.
#ifdef __linux__
#include "Faults.h"

#include <netinet/in.h>
#include <poll.h>
#include <sched.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

// Sockets with higher descriptors have no faults.
#define MAX_SOCKETS 65536
// Linux's shortest retransmission timeout, which doubles with each loss of the same segment.
#define RETRANSMISSION (200 * MILLISECOND)
#define MAX_LOSSES 8
// The interval at which a held socket is checked again.
#define TICK_MILLISECONDS 10
#define INBOUND (EPOLLIN | EPOLLRDHUP)

struct socket_state {
    atomic_bool is_busy;
    // The kernel's ID of the socket, which detects a reused descriptor.
    uint64_t cookie;
    bool is_polled;
    int epoll;
    struct epoll_event wanted;
    // The events that are currently removed from `wanted`.
    uint32_t hidden;
    // The `inbound_epoch` for which the fields below are valid.
    int64_t epoch;
    // `pending` bytes arrive at `due`; `arrived` bytes may be read.
    int64_t due, pending, arrived;
};

static struct socket_state sockets[MAX_SOCKETS];
static _Atomic int highest = -1, hiding;
// The epoch in which epoll last reported to this thread; -1 if it never has.
static _Thread_local int64_t reported_epoch = -1;

// Returns a value that changes whenever the inbound faults do, or 0 if there are none.
static int64_t inbound_epoch(void) {
    const struct apus_fault *faults[] = {active(APUS_CUT_IN), active(APUS_DELAY), active(APUS_LOSS)};
    int64_t epoch = 0;
    for (int index = 0; index < 3; index++) epoch += faults[index] ? faults[index]->until : 0;
    return epoch;
}

static void lock(struct socket_state *state) {
    while (atomic_exchange(&state->is_busy, true)) sched_yield();
}

static void unlock(struct socket_state *state) { state->is_busy = false; }

static void note_hidden(struct socket_state *state, uint32_t hidden) {
    hiding += (hidden != 0) - (state->hidden != 0);
    state->hidden = hidden;
}

// Returns the locked state of a TCP socket, or null for any other descriptor.
static struct socket_state *take(int fd) {
    if (fd < 0 || fd >= MAX_SOCKETS) return NULL;
    int before = errno, protocol = 0;
    uint64_t cookie = 0;
    if (getsockopt(fd, SOL_SOCKET, SO_PROTOCOL, &protocol, &(socklen_t){sizeof protocol}) == 0 && protocol == IPPROTO_TCP)
        getsockopt(fd, SOL_SOCKET, SO_COOKIE, &cookie, &(socklen_t){sizeof cookie});
    errno = before;
    struct socket_state *state = &sockets[fd];
    if (cookie == 0 && state->cookie == 0) return NULL;
    lock(state);
    if (state->cookie != cookie) {
        note_hidden(state, 0);
        state->cookie = cookie;
        state->is_polled = false;
        state->epoch = 0;
    }
    if (cookie != 0) return state;
    unlock(state);
    return NULL;
}

// SplitMix64, from the seed of the fault.
static uint64_t draw(uint64_t seed) {
    static _Atomic uint64_t draws;
    uint64_t value = seed + ++draws * 0x9E3779B97F4A7C15;
    value = (value ^ value >> 30) * 0xBF58476D1CE4E5B9;
    value = (value ^ value >> 27) * 0x94D049BB133111EB;
    return value ^ value >> 31;
}

static int64_t travel_time(void) {
    const struct apus_fault *delay = active(APUS_DELAY), *loss = active(APUS_LOSS);
    int64_t time = delay ? delay->amount : 0;
    for (int losses = 0; loss && losses < MAX_LOSSES && (int64_t)(draw(loss->detail) % 1000000) < loss->amount; losses++)
        time += RETRANSMISSION << losses;
    return time;
}

// Returns whether a socket that the kernel reports as readable must still appear unreadable.
static bool is_held(int fd, struct socket_state *state, int64_t epoch) {
    if (state->epoch != epoch) {
        state->epoch = epoch;
        state->due = state->arrived = 0;
    }
    if (epoch == 0 || state->arrived > 0) return false;
    if (active(APUS_CUT_IN)) return true;
    if (state->due == 0) {
        int count = 0, before = errno;
        bool is_listening = ioctl(fd, FIONREAD, &count) != 0;
        errno = before;
        if (is_listening) return false;
        // EOF is delayed too, and counts as one byte.
        state->pending = count > 0 ? count : 1;
        state->due = monotonic() + travel_time();
    }
    if (monotonic() < state->due) return true;
    state->arrived = state->pending;
    state->due = 0;
    return false;
}

// Sets the events that epoll hides. Restoring an event also re-arms its edge trigger.
static void hide(int fd, struct socket_state *state, uint32_t events) {
    if (!state->is_polled || events == state->hidden) return;
    struct epoll_event event = state->wanted;
    event.events &= ~events;
    int before = errno;
    if (REAL(epoll_ctl)(state->epoll, EPOLL_CTL_MOD, fd, &event) == 0 || events == 0) note_hidden(state, events);
    errno = before;
}

int epoll_ctl(int epoll, int operation, int fd, struct epoll_event *event) {
    struct socket_state *state = take(fd);
    int result = REAL(epoll_ctl)(epoll, operation, fd, event);
    if (!state) return result;
    if (result == 0 && (operation != EPOLL_CTL_DEL || state->epoll == epoll)) {
        note_hidden(state, 0);
        state->is_polled = operation != EPOLL_CTL_DEL;
        state->epoll = epoll;
        if (state->is_polled) state->wanted = *event;
        for (int seen = highest; seen < fd && !atomic_compare_exchange_weak(&highest, &seen, fd);) {}
    }
    unlock(state);
    return result;
}

// Restores the events that are no longer held. Returns the milliseconds until the next check, or -1.
static int reveal(int epoll) {
    int wait = -1;
    for (int fd = 0; hiding > 0 && fd <= highest; fd++) {
        struct socket_state *state = sockets[fd].hidden && sockets[fd].epoll == epoll ? take(fd) : NULL;
        if (!state) continue;
        uint32_t hidden = state->hidden;
        if (hidden & INBOUND && !is_held(fd, state, inbound_epoch())) hidden &= ~INBOUND;
        if (!active(APUS_CUT_OUT)) hidden &= ~EPOLLOUT;
        hide(fd, state, hidden);
        int64_t left = hidden & INBOUND && state->due ? (state->due - monotonic()) / MILLISECOND + 1 : TICK_MILLISECONDS;
        left = left < 1 ? 1 : left > TICK_MILLISECONDS ? TICK_MILLISECONDS : left;
        if (hidden && (wait < 0 || left < wait)) wait = (int)left;
        unlock(state);
    }
    return wait;
}

// Removes the held events from a result of epoll.
static void censor(int epoll, struct epoll_event *event, int64_t epoch) {
    for (int fd = 0; fd <= highest; fd++) {
        const struct socket_state *seen = &sockets[fd];
        if (!seen->is_polled || seen->epoll != epoll || seen->wanted.data.u64 != event->data.u64) continue;
        struct socket_state *state = take(fd);
        if (!state) continue;
        if (!state->is_polled) {
            unlock(state);
            continue;
        }
        // EPOLLERR and EPOLLHUP cannot be masked, so a broken connection is never held.
        bool is_broken = event->events & (EPOLLERR | EPOLLHUP);
        uint32_t held = 0;
        if (!is_broken && event->events & INBOUND && is_held(fd, state, epoch)) held |= INBOUND;
        if (!is_broken && event->events & EPOLLOUT && active(APUS_CUT_OUT)) held |= EPOLLOUT;
        hide(fd, state, state->hidden | held);
        event->events &= ~held;
        if (is_broken || event->events & EPOLLRDHUP) {
            // A caller that sees the hangup expects to read all remaining data.
            state->epoch = epoch;
            state->arrived = INT64_MAX;
        }
        unlock(state);
        return;
    }
}

int epoll_pwait(int epoll, struct epoll_event *events, int capacity, int timeout, const sigset_t *signals) {
    int64_t end = timeout > 0 ? monotonic() + timeout * MILLISECOND : 0;
    for (;;) {
        int look = reveal(epoll);
        // Another thread may hide a socket meanwhile, and only this one reveals it.
        if (look < 0) look = 100;
        bool is_early = timeout < 0 || look < timeout;
        int count = REAL(epoll_pwait)(epoll, events, capacity, is_early ? look : timeout, signals);
        int64_t epoch = reported_epoch = inbound_epoch();
        if (count < 0 || (count == 0 && !is_early)) return count;
        bool has_faults = epoch != 0 || active(APUS_CUT_OUT);
        int kept = has_faults ? 0 : count;
        for (int index = kept; index < count; index++) {
            censor(epoll, &events[index], epoch);
            if (events[index].events) events[kept++] = events[index];
        }
        if (kept > 0 || timeout == 0) return kept;
        if (timeout < 0) continue;
        int64_t left = end - monotonic();
        if (left <= 0) return 0;
        timeout = (int)(left / MILLISECOND) + 1;
    }
}

int epoll_wait(int epoll, struct epoll_event *events, int capacity, int timeout) {
    return epoll_pwait(epoll, events, capacity, timeout, NULL);
}

static bool is_blocking(int fd, int flags) { return !(flags & MSG_DONTWAIT) && !(fcntl(fd, F_GETFL) & O_NONBLOCK); }

// Returns whether a call that began at `start` keeps waiting. `option` is SO_SNDTIMEO or SO_RCVTIMEO.
static bool waits_on(int fd, int flags, int option, int64_t start) {
    struct timeval limit = {0, 0};
    getsockopt(fd, SOL_SOCKET, option, &limit, &(socklen_t){sizeof limit});
    int64_t timeout = limit.tv_sec * SECOND + limit.tv_usec * 1000;
    if (is_blocking(fd, flags) && (timeout == 0 || monotonic() - start < timeout)) return true;
    errno = EAGAIN;
    return false;
}

// poll and select still report a held socket as ready, so the sleep keeps their callers from spinning.
static void hold(int fd, struct socket_state *state, uint32_t events) {
    bool is_polled = state->is_polled;
    hide(fd, state, state->hidden | events);
    unlock(state);
    if (!is_polled || is_blocking(fd, 0)) nap(2 * MILLISECOND);
}

bool network_may_send(int fd, int flags) {
    for (int64_t start = 0; active(APUS_CUT_OUT);) {
        struct socket_state *state = take(fd);
        if (!state) break;
        if (!start) start = monotonic();
        hold(fd, state, EPOLLOUT);
        if (!waits_on(fd, flags, SO_SNDTIMEO, start)) return false;
    }
    return true;
}

bool network_may_receive(int fd, int flags, size_t *count) {
    for (int64_t start = 0, epoch; (epoch = inbound_epoch()) != 0;) {
        struct socket_state *state = take(fd);
        if (!state) break;
        if (!start) start = monotonic();
        // A read that epoll announced before the fault began is allowed.
        bool is_promised = state->is_polled && reported_epoch >= 0 && reported_epoch != epoch;
        struct pollfd readable = {fd, POLLIN, 0};
        if (!is_promised && poll(&readable, 1, 0) == 0) {
            unlock(state);
            if (!waits_on(fd, flags, SO_RCVTIMEO, start) || poll(&readable, 1, TICK_MILLISECONDS) < 0) return false;
        } else if (!is_promised && is_held(fd, state, epoch)) {
            hold(fd, state, INBOUND);
            if (!waits_on(fd, flags, SO_RCVTIMEO, start)) return false;
        } else {
            bool is_limited = !is_promised && count && state->arrived > 0 && !(flags & MSG_WAITALL);
            if (is_limited && *count > (uint64_t)state->arrived) *count = state->arrived;
            unlock(state);
            break;
        }
    }
    return true;
}

ssize_t network_received(int fd, int flags, ssize_t result) {
    int64_t epoch = result > 0 && !(flags & MSG_PEEK) ? inbound_epoch() : 0;
    struct socket_state *state = epoch != 0 ? take(fd) : NULL;
    if (!state) return result;
    // A blocking call that began before the fault has already read its bytes, so it waits here instead.
    bool is_early = state->epoch != epoch && is_blocking(fd, flags);
    state->arrived = state->arrived > result ? state->arrived - result : 0;
    unlock(state);
    for (int64_t due = is_early ? monotonic() + travel_time() : 0;
         is_early && inbound_epoch() != 0 && (active(APUS_CUT_IN) || monotonic() < due);)
        nap(2 * MILLISECOND);
    return result;
}
#endif
