package sandbox

import (
	"fmt"
	"math"
	"strings"
	"syscall"

	"github.com/elastic/go-seccomp-bpf/arch"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/sandbox/launch"
)

// harmless lists the system calls that are allowed with any arguments. Each processor has only some of them.
const harmless = `
	read readv pread64 write writev lseek _llseek close dup dup2 dup3 eventfd2
	poll ppoll ppoll_time64 select _newselect pselect6 pselect6_time64
	stat stat64 lstat lstat64 fstat fstat64 newfstatat fstatat fstatat64 statx access faccessat faccessat2
	readlink readlinkat getdents getdents64 getcwd
	brk mmap mmap2 munmap mremap mprotect madvise
	futex futex_time64 set_robust_list set_tid_address rseq arch_prctl set_thread_area set_tls cacheflush
	sched_yield sched_getaffinity exit exit_group
	rt_sigaction rt_sigprocmask rt_sigreturn sigreturn sigaltstack restart_syscall
	clock_gettime clock_gettime64 clock_getres clock_getres_time64 gettimeofday time times
	nanosleep clock_nanosleep clock_nanosleep_time64
	getpid gettid getuid getuid32 geteuid geteuid32 getgid getgid32 getegid getegid32
	getrlimit ugetrlimit getrusage getrandom sysinfo uname`

// A rule allows a system call if all its conditions hold. A call may have several rules.
type rule struct {
	call       string
	conditions []condition
}

// A condition holds if the word at offset in the kernel's struct seccomp_data, masked, equals value.
type condition struct{ offset, mask, value uint32 }

const (
	callOffset = 0
	archOffset = 4
	allBits    = math.MaxUint32
)

// low and high return the offsets of the halves of an argument. All processors in package arch are little-endian.
func low(argument uint32) uint32  { return 16 + 8*argument }
func high(argument uint32) uint32 { return low(argument) + 4 }

func rulesFor(key launch.Key) []rule {
	// Before version 3, Landlock lets a program truncate the files that it may read.
	const changing = unix.O_WRONLY | unix.O_RDWR | unix.O_CREAT | unix.O_TRUNC
	rules := []rule{
		{"open", []condition{{low(1), changing, 0}}},
		{"openat", []condition{{low(2), changing, 0}}},
		{"clone", []condition{{low(0), unix.CLONE_THREAD, unix.CLONE_THREAD}}},
		{"prlimit64", []condition{{low(2), allBits, 0}, {high(2), allBits, 0}}}, // only to read a limit
		{"execve", []condition{{low(3), allBits, key[0]}, {low(4), allBits, key[1]}, {low(5), allBits, key[2]}}},
	}
	// Other commands take locks, or send signals to other processes.
	for _, command := range []uint32{unix.F_DUPFD, unix.F_DUPFD_CLOEXEC, unix.F_GETFD, unix.F_SETFD, unix.F_GETFL} {
		isCommand := []condition{{low(1), allBits, command}}
		rules = append(rules, rule{"fcntl", isCommand}, rule{"fcntl64", isCommand})
	}
	for call := range strings.FieldsSeq(harmless) {
		rules = append(rules, rule{call: call})
	}
	return rules
}

// newFilter returns a seccomp filter under which calls without a rule seem not to exist. That makes the C library fall
// back on older ones, such as from clone3, whose flags a filter cannot see, to clone.
func newFilter(key launch.Key) ([]syscall.SockFilter, error) {
	processor, err := arch.GetInfo("")
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	program := []bpf.Instruction{ // Calls have other numbers in a processor's other modes.
		bpf.LoadAbsolute{Off: archOffset, Size: 4},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: uint32(processor.ID), SkipTrue: 1},
		bpf.RetConstant{Val: unix.SECCOMP_RET_KILL_PROCESS},
	}
	for _, r := range rulesFor(key) {
		if number, exists := processor.SyscallNames[r.call]; exists {
			isCall := condition{callOffset, allBits, uint32(number)}
			program = append(program, allowIf(append([]condition{isCall}, r.conditions...))...)
		}
	}
	program = append(program, bpf.RetConstant{Val: unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS)})
	assembled, err := bpf.Assemble(program)
	if err != nil {
		return nil, fmt.Errorf("assemble the seccomp filter: %w", err)
	}
	filter := make([]syscall.SockFilter, len(assembled))
	for i, raw := range assembled {
		filter[i] = syscall.SockFilter{Code: raw.Op, Jt: raw.Jt, Jf: raw.Jf, K: raw.K}
	}
	return filter, nil
}

// allowIf returns instructions that allow the call if all conditions hold, and otherwise continue after their end.
func allowIf(conditions []condition) []bpf.Instruction {
	if len(conditions) == 0 {
		return []bpf.Instruction{bpf.RetConstant{Val: unix.SECCOMP_RET_ALLOW}}
	}
	first := conditions[0]
	rest := allowIf(conditions[1:])
	return append([]bpf.Instruction{
		bpf.LoadAbsolute{Off: first.offset, Size: 4},
		bpf.ALUOpConstant{Op: bpf.ALUOpAnd, Val: first.mask},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: first.value, SkipFalse: uint8(len(rest))},
	}, rest...)
}
