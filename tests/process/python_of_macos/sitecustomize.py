"""Takes from this interpreter what it lacks on macOS, and gives it a kqueue that can wait for input."""

import os
import resource
import select
from collections import namedtuple

for name in dir(os):
    if name.startswith(("sched_", "pidfd_", "eventfd", "memfd_")) or name in ("waitid", "getrandom", "pipe2"):
        delattr(os, name)
del resource.prlimit, select.epoll, select.poll


class Kqueue:
    def __init__(self):
        self.events = {}

    def control(self, changes, count, timeout=None, wait=select.select):
        for event in changes or []:
            self.events[event.ident] = event
            if event.flags == select.KQ_EV_DELETE:
                del self.events[event.ident]
        return [self.events[fd] for fd in wait(list(self.events), [], [], timeout)[0][:count]]

    def close(self):
        pass


select.kqueue, select.kevent = Kqueue, namedtuple("kevent", "ident filter flags")
select.KQ_FILTER_READ, select.KQ_FILTER_WRITE, select.KQ_EV_ADD, select.KQ_EV_DELETE = -1, -2, 1, 2
