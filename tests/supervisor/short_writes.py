"""Writes to files on a full disk. Usage: short_writes.py prepare|write DIRECTORY"""

import errno
import os
import sys

os.chdir(sys.argv[2])
DATA = bytes(range(1, 251)) * 40
LENGTHS = {"empty": 0, "small": 100, "page": 4096, "long": 5000}


def copy(call):
    def write(fd):
        source = os.open("source", os.O_RDONLY)
        os.lseek(fd, 0, os.SEEK_END)
        return call(source, fd)

    return write


WRITES = {
    "few": lambda fd: os.pwrite(fd, DATA[:10], os.fstat(fd).st_size),
    "many": lambda fd: os.pwrite(fd, DATA, os.fstat(fd).st_size),
    "overwrite": lambda fd: os.write(fd, DATA[::-1]),
    "gap": lambda fd: os.pwrite(fd, DATA, os.fstat(fd).st_size + 1000),
    "vector": lambda fd: os.writev(fd, [DATA[:3000], b"", DATA[:7], DATA]),
    "sendfile": copy(lambda source, fd: os.sendfile(fd, source, 0, len(DATA))),
    "range": copy(lambda source, fd: os.copy_file_range(source, fd, len(DATA))),
}
SHAPES = ["plain", "reserved", "sparse"]
FILES = [(f"{shape}-{size}-{write}", shape, size, write) for shape in SHAPES for size in LENGTHS for write in WRITES]

if sys.argv[1] == "prepare":
    with open("source", "wb") as source_file:
        source_file.write(DATA)
    for name, shape, size, _ in FILES:
        fd = os.open(name, os.O_WRONLY | os.O_CREAT)
        os.write(fd, DATA[: LENGTHS[size]])
        if shape == "reserved":
            os.posix_fallocate(fd, 0, 8192)
        elif shape == "sparse":
            os.pwrite(fd, b"end", 12288)
        os.close(fd)
else:
    for name, _, _, write in FILES:
        fd = os.open(name, os.O_WRONLY)
        results = []
        for _ in range(2):
            try:
                results.append(WRITES[write](fd))
            except OSError as error:
                results.append(errno.errorcode[error.errno])
        os.close(fd)
        with open(name, "rb") as file:
            content = file.read()
        print(name, *results, len(content), sum(content))
