import { join, sep } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { HOUR_MS } from '@muster/protocol/time/units.ts'
import { runProgram } from '@muster/runtime/process/run-program.ts'
import { OperationError } from '@muster/runtime/workstation/operation-error.ts'
import {
  definesHost,
  includeClusters,
  listSshHosts,
  quote,
  sshFilesOf,
  updateFile,
} from '@muster/runtime/workstation/ssh-config.ts'
import type { VmDeps } from '../deps.ts'
import type { Vm } from './vm-folder.ts'

/** Files in a VM's folder. */
export const LOGIN_KEY_FILE = 'key'
export const KNOWN_HOSTS_FILE = 'known_hosts'
/** The VM's name in its known_hosts, because its port may change. */
export const HOST_KEY_ALIAS = 'muster-vm'
/** Exit code of ssh when it fails itself, as opposed to the remote command. */
export const SSH_FAILED = 255

const SHOWN_LINES = 8

/** The file that makes `ssh NAME` work. The dot in its name keeps it from being taken for a cluster. */
export function sshEntryOf(deps: VmDeps, name: string): string {
  return sshFilesOf(userConfig(deps), `${name}.vm`).entry
}

/** Refuses a name that already means something else to ssh. @throws {OperationError} usage */
export async function requireFreeSshName(deps: VmDeps, name: string): Promise<void> {
  const config = userConfig(deps)
  const isCluster = (await listSshHosts(config)).includes(name)
  if (!isCluster && name !== 'localhost' && !(await definesHost(config, name))) return
  throw new OperationError('usage', `"ssh ${name}" already leads to ${isCluster ? 'a cluster' : 'another machine'}`, {
    hint: 'Choose another name for the VM with --name.',
  })
}

/** Makes `ssh NAME` lead to the VM, and accept only its host key. */
export async function writeSshEntry(deps: VmDeps, { folder, record }: Vm): Promise<void> {
  const path = (file: string) => quote(join(folder, file).replaceAll(sep, '/'))
  await updateFile(
    sshEntryOf(deps, record.name),
    `# Written by "muster vm run", and removed by "muster vm delete ${record.name}".
Host ${record.name}
  HostName 127.0.0.1
  Port ${record.sshPort}
  User ${record.user}
  IdentityFile ${path(LOGIN_KEY_FILE)}
  IdentitiesOnly yes
  UserKnownHostsFile ${path(KNOWN_HOSTS_FILE)}
  HostKeyAlias ${HOST_KEY_ALIAS}
  StrictHostKeyChecking yes
  CheckHostIP no
  UpdateHostKeys no
  ProxyJump none
  ForwardAgent no
  ForwardX11 no
`,
  )
}

/** Includes the entries in the user's configuration, and checks that `ssh NAME` logs in. @throws {OperationError} */
export async function enableSshName(deps: VmDeps, { record: { name } }: Vm): Promise<void> {
  const config = userConfig(deps)
  if (await includeClusters(config)) deps.emit({ type: 'note', message: `Added an Include line to ${config}.` })
  const { exitCode, lines } = await runSsh(deps, ['-F', config, '-o', 'BatchMode=yes', name, 'true'], '')
  if (exitCode === 0) return
  throw new OperationError('vm-failed', `"ssh ${name}" fails: ${lines.join(' ')}`, {
    hint: `Check ${config}. "muster vm ssh ${name}" does not depend on that file.`,
  })
}

/** The arguments of ssh for an unattended login as root. Options go before them, and a command after them. */
export function rootSshArguments(deps: VmDeps, { record: { name } }: Vm): readonly string[] {
  // The default key exchange is post-quantum, which takes an emulated VM seconds and protects nothing on loopback.
  const options = ['BatchMode=yes', 'LogLevel=ERROR', 'ServerAliveInterval=30', 'KexAlgorithms=^curve25519-sha256']
  return ['-F', sshEntryOf(deps, name), ...options.flatMap((option) => ['-o', option]), `root@${name}`]
}

/** How a script in a VM ended. */
export interface ScriptResult {
  readonly exitCode: number
  /** The last lines of its output, made printable. */
  readonly lines: readonly string[]
}

interface ScriptOptions {
  /** Receives each line of output, made printable. */
  readonly onLine?: (line: string) => void
  /** Until sshd has sent its greeting. @default 60 */
  readonly connectSeconds?: number
}

/** Runs a bash script in a VM as root. The script is sent on standard input, so it may contain secrets. */
export async function tryInVm(deps: VmDeps, vm: Vm, script: string, options: ScriptOptions = {}) {
  const args = ['-o', `ConnectTimeout=${options.connectSeconds ?? 60}`, ...rootSshArguments(deps, vm), 'bash -s']
  return await runSsh(deps, args, `{\n${script}\n} </dev/null 2>&1\n`, options.onLine)
}

/** As `tryInVm`. @returns the last lines of output @throws {OperationError} vm-failed */
export async function runInVm(deps: VmDeps, vm: Vm, script: string): Promise<readonly string[]> {
  const result = await tryInVm(deps, vm, script)
  if (result.exitCode === 0) return result.lines
  throw scriptError(vm, result)
}

/** Explains a script's failure. */
export function scriptError({ record: { name } }: Vm, { exitCode, lines }: ScriptResult): OperationError {
  const reason = lines.join(' ') || `exit code ${exitCode}`
  return exitCode === SSH_FAILED
    ? new OperationError('vm-failed', `Cannot log in to ${name}: ${reason}`, {
        hint: 'Check it with "muster vm list".',
      })
    : new OperationError('vm-failed', reason, { hint: `To look into it, run "muster vm ssh ${name} --root".` })
}

async function runSsh(
  { environment, clock, signal }: VmDeps,
  args: readonly string[],
  input: string,
  onLine?: (line: string) => void,
): Promise<ScriptResult> {
  const lines: string[] = []
  const { exitCode = SSH_FAILED } = await runProgram({
    argv: ['ssh', ...args],
    env: environment.childEnv,
    clock,
    signal,
    input,
    timeoutMs: 12 * HOUR_MS,
    onLine(raw) {
      const line = printable(raw.trimEnd())
      if (line === '') return
      onLine?.(line)
      if (lines.push(line) > SHOWN_LINES) lines.shift()
    },
  })
  signal.throwIfAborted()
  return { exitCode, lines }
}

function userConfig({ environment }: VmDeps): string {
  return join(environment.home, '.ssh', 'config')
}
