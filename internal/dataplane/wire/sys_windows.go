package wire

import "syscall"

// No proxy or gateway runs on Windows. These declarations only let epx compile there, which links this package for its demo.

func read(uintptr, []byte) (int, syscall.Errno) { return 0, syscall.EWINDOWS }

func write(uintptr, []byte) (int, syscall.Errno) { return 0, syscall.EWINDOWS }

func peek(uintptr) syscall.Errno { return syscall.EWINDOWS }

func hungUp(uintptr) bool { return true }

func splice(_, _ *Conn, _ int64, _ Meter) (n int, ok bool, err error) { return 0, false, nil }
