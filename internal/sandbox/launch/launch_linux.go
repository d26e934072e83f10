package launch

import (
	"syscall"
	"unsafe"
)

const (
	// Variable is set in the environment of a process that is to be confined.
	Variable = "LOCKSTEP_SANDBOX_LAUNCH"
	// Failed is the exit status if the program was not started. The standard error then says why.
	Failed = 125
	// LimitCount is the number of limits in a Plan.
	LimitCount = 6

	// The process inherits these descriptors.
	planFD  = 3
	fenceFD = 4 // a Landlock ruleset, or the new root directory if the plan has IsJailed
)

// Package syscall lacks these.
const (
	sysLandlockRestrictSelf = 446
	prSetNoNewPrivs         = 38
	seccompModeFilter       = 2
	capabilityVersion3      = 0x20080522
	lowestPriority          = 19
)

// A Key is a secret that the filter demands in the unused arguments of execve. The program does not know it, and so cannot
// execute anything. If one of its threads could, it would shed the signal that kills it together with its parent.
type Key [3]uint32

// A Limit is a resource limit, both soft and hard.
type Limit struct{ Resource, Value uint64 }

// Plan is the start of the plan's file, as it is laid out in memory. It has no padding. The program's arguments follow,
// starting with its path, and then its environment. Each ends with a zero byte.
type Plan struct {
	Limits       [LimitCount]Limit
	Filter       [768]syscall.SockFilter
	FilterLength uint32
	Key          Key
	ArgCount     uint32
	IsBackground uint32
	IsJailed     uint32
	_            uint32
}

// Initializers run on the main thread. What they change about that thread applies to the program that it executes.
func init() {
	if _, isSet := syscall.Getenv(Variable); !isSet {
		return
	}
	step, err := confineAndExecute()
	_, _ = syscall.Write(syscall.Stderr, []byte(step+": "+err.Error()))
	syscall.Exit(Failed)
}

// confineAndExecute returns only if a step fails.
func confineAndExecute() (step string, err error) {
	plan, words, err := readPlan()
	if err != nil {
		return "read the plan", err
	}
	args := append(words[:plan.ArgCount:plan.ArgCount], nil)
	env := append(words[plan.ArgCount:], nil)
	filter := &syscall.SockFprog{Len: uint16(plan.FilterLength), Filter: &plan.Filter[0]}

	giveWay(plan.IsBackground != 0)
	if err := closeOnExec(); err != nil {
		return "close descriptors", err
	}
	if _, _, errno := syscall.RawSyscall6(syscall.SYS_PRCTL, prSetNoNewPrivs, 1, 0, 0, 0, 0); errno != 0 {
		return "forbid new privileges", errno
	}
	if err := hideFiles(plan.IsJailed != 0); err != nil {
		return "hide files", err
	}
	if err := dropCapabilities(); err != nil {
		return "drop capabilities", err
	}
	// From here on nothing may allocate, because the Go runtime already has more address space than the program gets.
	for _, limit := range &plan.Limits {
		if err := lower(limit); err != nil {
			return "set limits", err
		}
	}
	_, _, errno := syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_SET_SECCOMP, seccompModeFilter, uintptr(unsafe.Pointer(filter)))
	if errno != 0 {
		return "apply seccomp", errno
	}
	_, _, errno = syscall.RawSyscall6(syscall.SYS_EXECVE,
		uintptr(unsafe.Pointer(args[0])), uintptr(unsafe.Pointer(&args[0])), uintptr(unsafe.Pointer(&env[0])),
		uintptr(plan.Key[0]), uintptr(plan.Key[1]), uintptr(plan.Key[2]))
	return "execute", errno
}

// readPlan also returns the start of each string that follows the Plan.
func readPlan() (plan *Plan, words []*byte, err error) {
	const planBytes = int(unsafe.Sizeof(Plan{}))
	var info syscall.Stat_t
	if err := syscall.Fstat(planFD, &info); err != nil {
		return nil, nil, err
	}
	data := make([]byte, info.Size)
	n, err := syscall.Pread(planFD, data, 0)
	if err != nil {
		return nil, nil, err
	}
	if n != len(data) || n <= planBytes {
		return nil, nil, syscall.EINVAL
	}
	start := planBytes
	for i := start; i < len(data); i++ {
		if data[i] == 0 {
			words = append(words, &data[start])
			start = i + 1
		}
	}
	return (*Plan)(unsafe.Pointer(&data[0])), words, nil
}

// closeOnExec keeps all but the standard descriptors from the program. It lists them, because the system call that does
// this at once needs Linux 5.11.
func closeOnExec() error {
	dir, err := syscall.Open("/proc/self/fd", syscall.O_RDONLY|syscall.O_DIRECTORY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	entries := make([]byte, 4096)
	for {
		n, err := syscall.ReadDirent(dir, entries)
		if err != nil || n == 0 {
			return err
		}
		_, _, names := syscall.ParseDirent(entries[:n], -1, nil)
		for _, name := range names {
			fd := 0
			for _, digit := range name {
				fd = 10*fd + int(digit-'0')
			}
			if fd > syscall.Stderr {
				syscall.CloseOnExec(fd)
			}
		}
	}
}

// hideFiles applies fenceFD.
func hideFiles(isJailed bool) error {
	if isJailed {
		// The working directory must be inside the new root, or relative paths would lead out of it.
		if err := syscall.Fchdir(fenceFD); err != nil {
			return err
		}
		return syscall.Chroot(".")
	}
	if _, _, errno := syscall.RawSyscall(sysLandlockRestrictSelf, fenceFD, 0, 0); errno != 0 {
		return errno
	}
	return nil
}

// giveWay makes this process the first that is killed if memory runs out, and may lower its priority. Confinement depends on
// neither, so errors are ignored.
func giveWay(isBackground bool) {
	if fd, err := syscall.Open("/proc/self/oom_score_adj", syscall.O_WRONLY|syscall.O_CLOEXEC, 0); err == nil {
		_, _ = syscall.Write(fd, []byte("1000"))
	}
	if isBackground {
		_ = syscall.Setpriority(syscall.PRIO_PROCESS, 0, lowestPriority)
	}
}

// dropCapabilities drops all of them. Since new privileges are forbidden, not even root gets them back from execve.
func dropCapabilities() error {
	header := [2]uint32{capabilityVersion3}
	var none [6]uint32
	_, _, errno := syscall.RawSyscall(syscall.SYS_CAPSET, uintptr(unsafe.Pointer(&header)), uintptr(unsafe.Pointer(&none)), 0)
	if errno != 0 {
		return errno
	}
	return nil
}

// lower applies a limit, unless the process already has a stricter one.
func lower(limit Limit) error {
	var current syscall.Rlimit
	if err := syscall.Getrlimit(int(limit.Resource), &current); err != nil {
		return err
	}
	value := min(limit.Value, current.Max)
	return syscall.Setrlimit(int(limit.Resource), &syscall.Rlimit{Cur: value, Max: value})
}
