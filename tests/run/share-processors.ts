import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll } from 'vitest'

/*
 * Gives each system test file an equal share of the processors. In the root group of cgroup v1, the kernel gives a share
 * to every session, so each daemon of one test would get as much as the whole cluster of another, which then times out.
 */

const TREE = '/sys/fs/cgroup/cpu'
/** With this name, `removeGroup` cleans up after a run that was killed. */
const group = join(TREE, `muster-${process.pid}-test`)

/** The shares only make timeouts rarer, so a read-only tree or a process that has just exited fails no test. */
function attempt(change: () => void): void {
  try {
    change()
  } catch (error) {
    if (!(error instanceof Error && 'syscall' in error)) throw error
  }
}

function leaveGroup(): void {
  for (const [pid] of readFileSync(join(group, 'cgroup.procs'), 'utf8').matchAll(/\d+/g))
    attempt(() => writeFileSync(join(TREE, 'cgroup.procs'), pid))
  rmdirSync(group)
}

if (existsSync(TREE) && /:cpu(,cpuacct)?:\/$/m.test(readFileSync('/proc/self/cgroup', 'utf8'))) {
  attempt(() => {
    mkdirSync(group)
    writeFileSync(join(group, 'cgroup.procs'), `${process.pid}`)
  })
  afterAll(() => attempt(leaveGroup))
}
