# gdb loads its support for Go, Python and C++ only for local files.
set sysroot /
set may-call-functions off
set remotetimeout 600
set print symbol-loading off
set print thread-events off

define changes
  if $argc == 1
    # Go has no sizeof.
    eval "monitor changes 0x%lx 0x%lx", &($arg0), &($arg0) + 1
  else
    help changes
  end
end

document changes
List each change of a variable so far, with its time, thread and source line.
Usage: changes EXPRESSION (without spaces)
end
