import { readdir, readFile, readlink } from 'node:fs/promises'
import { PREINSTALL_FILE } from '@muster/contexts/bootstrap/layout.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { runProgram } from '@muster/runtime/process/run-program.ts'
import { throwIfStopped } from '../apply-error.ts'
import type { PackageFailure, PackageHost } from './package-manager.ts'

const POLL_MS = 500
/** Maximum wait for cloud-init, and again for locks. Upgrading a whole image at first boot takes several minutes. */
const MAX_WAIT_MS = 15 * 60_000
/** Maximum wait while no stage of cloud-init runs. Its last stage may be queued behind the unit that runs this apply. */
const MAX_QUEUED_MS = 2 * 60_000

/** Files that apt, dpkg and rpm lock with fcntl(2). */
const LOCK_FILE =
  /^\/(var\/lib\/dpkg\/lock(-frontend)?|var\/lib\/apt\/lists\/lock|var\/cache\/apt\/archives\/lock|.*\/\.rpm\.lock)$/
/** Files in which dnf records the process that has each of its locks. */
export const DNF_PID_FILES = [
  '/var/lib/dnf/rpmdb_lock.pid',
  '/var/cache/dnf/metadata_lock.pid',
  '/var/cache/dnf/download_lock.pid',
] as const

const CLOUD_INIT_CGROUP = /\/cloud-(init[\w-]*|config|final)\.service$/m

/** Waits until cloud-init has finished this boot, unless cloud-init is itself waiting for the agent. */
export async function waitForCloudInit(host: PackageHost): Promise<void> {
  const { clock } = host.setting
  const startedAt = clock.monotonic()
  let runningAt = startedAt
  for (let isFirst = true; ; isFirst = false) {
    const stage = await readCloudInitStage(host)
    if (stage === 'finished' || (await isCalledByCloudInit())) return
    const now = clock.monotonic()
    if (stage === 'running') runningAt = now
    if (now - startedAt > stretched(clock, MAX_WAIT_MS) || now - runningAt > stretched(clock, MAX_QUEUED_MS)) return
    if (isFirst) host.report('waiting for cloud-init to finish')
    await pause(host, POLL_MS)
  }
}

async function readCloudInitStage({ tree, setting }: PackageHost): Promise<'queued' | 'running' | 'finished'> {
  const names = await tree.names('/run/cloud-init')
  if (names.length === 0 || names.includes('result.json')) return 'finished'
  // systemd also knows about a cloud-init that is disabled or has crashed, which never writes its result.
  const { output } = await runProgram({
    argv: ['systemctl', 'show', '--property=Job,ActiveState', 'cloud-config.service', 'cloud-final.service'],
    env: { PATH: setting.path },
    clock: setting.clock,
    timeoutMs: 30_000,
  })
  const text = new TextDecoder().decode(output)
  if (/^ActiveState=activating$/m.test(text)) return 'running'
  return /^Job=[1-9]/m.test(text) ? 'queued' : 'finished'
}

/** Whether cloud-init is running this process, or an agent command that may be waiting for this process. */
async function isCalledByCloudInit(): Promise<boolean> {
  if (CLOUD_INIT_CGROUP.test(await readProcess('self', 'cgroup'))) return true
  for (const pid of (await readdir('/proc').catch(() => [])).filter((name) => /^\d+$/.test(name))) {
    if (!CLOUD_INIT_CGROUP.test(await readProcess(pid, 'cgroup'))) continue
    const argv = (await readProcess(pid, 'cmdline')).split('\0')
    if (argv.slice(0, 2).some((argument) => /(^|\/)muster-agent$/.test(argument))) return true
  }
  return false
}

/**
 * Waits for the packages that the launch script installs, whatever the result. If that installation has not started,
 * it never will.
 */
export async function waitForPreinstall({ tree, setting, report }: PackageHost): Promise<void> {
  if ((await tree.entry(PREINSTALL_FILE)) === undefined) return
  report("installing the packages of this machine's role")
  await runProgram({
    argv: ['flock', PREINSTALL_FILE, 'rm', '-f', PREINSTALL_FILE],
    env: { PATH: setting.path },
    clock: setting.clock,
    timeoutMs: MAX_WAIT_MS,
    signal: setting.signal,
  })
  throwIfStopped(setting.signal)
}

/** Waits until no other program has locked the package database. @returns a failure if one still has at the timeout */
export async function waitForLocks(host: PackageHost): Promise<PackageFailure | undefined> {
  const { clock } = host.setting
  const startedAt = clock.monotonic()
  for (let isFirst = true; ; isFirst = false) {
    const pid = await findLockOwner()
    if (pid === undefined) return undefined
    const owner = `${(await readProcess(pid, 'comm')).trim()} (process ${pid})`
    if (clock.monotonic() - startedAt > stretched(clock, MAX_WAIT_MS)) {
      const message = `${owner} has locked the package database for more than ${stretched(clock, MAX_WAIT_MS) / 60_000} minutes`
      return { kind: 'locked', message, culprits: [] }
    }
    if (isFirst) host.report(`waiting for ${owner} to release the package lock`)
    await pause(host, POLL_MS)
  }
}

/** /proc/locks has inode numbers, which differ from those of stat(2) on an overlay, so open files are compared. */
async function findLockOwner(): Promise<string | undefined> {
  const locks = await readFile('/proc/locks', 'utf8').catch(() => '')
  const pids = new Set([...locks.matchAll(/^\d+: POSIX +\w+ +WRITE +(\d+) /gm)].map(([, pid = '']) => pid))
  for (const pid of pids) {
    for (const descriptor of await readdir(`/proc/${pid}/fd`).catch(() => [])) {
      if (LOCK_FILE.test(await readlink(`/proc/${pid}/fd/${descriptor}`).catch(() => ''))) return pid
    }
  }
  for (const path of DNF_PID_FILES) {
    const pid = /^\d+/.exec(await readFile(path, 'utf8').catch(() => ''))?.[0]
    if (pid !== undefined && /dnf|yum/.test(await readProcess(pid, 'cmdline'))) return pid
  }
  return undefined
}

/** Returns an empty text if the process has exited. */
function readProcess(pid: string, file: string): Promise<string> {
  return readFile(`/proc/${pid}/${file}`, 'utf8').catch(() => '')
}

/** @throws {ApplyError} aborted */
export async function pause({ setting }: PackageHost, ms: number): Promise<void> {
  await setting.clock.sleep(ms, setting.signal).catch(() => throwIfStopped(setting.signal))
}
