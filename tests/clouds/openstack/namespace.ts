import { type ChildProcess, spawn } from 'node:child_process'

/** The tree as its services see it, inside the namespaces. */
export const ROOT = '/mnt/root'

/**
 * `$1` lists the tree's layers, and the remaining arguments are the command. Writes to the tree and to TMPDIR go to
 * memory. The shell stays to reap orphaned processes.
 */
const START = `ip link set lo up
mount -t tmpfs tmpfs /mnt
mkdir /mnt/root /mnt/upper /mnt/work /mnt/tmp
mount -t overlay overlay -o "lowerdir=$1,upperdir=/mnt/upper,workdir=/mnt/work" /mnt/root
mount --rbind /dev /mnt/root/dev
mount -t proc proc /mnt/root/proc
mkdir -p /mnt/root/run/mysqld /mnt/root/run/lock/nova /mnt/root/run/lock/neutron
shift
export TMPDIR=/mnt/tmp
"$@" &
wait $!`

/**
 * Runs a program next to a tree, in its own PID, mount and network namespaces. Every port is free, the host cannot be
 * modified, and everything exits with the program or with this process.
 */
export function startBeside(layers: readonly string[], command: readonly string[]): ChildProcess {
  const namespaces = ['--mount', '--pid', '--net', '--fork', '--kill-child', '--mount-proc']
  const args = [
    '--pdeathsig',
    'KILL',
    '--',
    'unshare',
    ...namespaces,
    'sh',
    '-ec',
    START,
    'sh',
    layers.join(':'),
    ...command,
  ]
  return spawn('setpriv', args, { stdio: 'inherit' })
}
