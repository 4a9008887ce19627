package env

import "syscall"

const directFlag = syscall.O_DIRECT
