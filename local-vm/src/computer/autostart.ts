import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { removeFile, replaceFile } from '@muster/runtime/files/durable-file.ts'
import { runProgram } from '@muster/runtime/process/run-program.ts'
import type { VmDeps, VmEnvironment } from '../deps.ts'
import { computerPath } from './registration.ts'

type Argv = readonly [string, ...string[]]
type Variables = Readonly<Record<string, string>>

/** How a system starts a user's program at login, without root. */
interface Autostart {
  readonly file?: { readonly path: string; readonly text: string }
  readonly enable: Argv
  readonly disable: Argv
  /** Whether `enable` also starts the program. */
  readonly startsNow: boolean
}

const NAME = 'muster-computer'
const RUN_KEY = String.raw`HKCU\Software\Microsoft\Windows\CurrentVersion\Run`
/** The variables that the listener keeps from the shell that registered it. Tokens and cloud credentials are not among them. */
const KEPT =
  /^(PATH|HOME|LANG|DISPLAY|WAYLAND_DISPLAY|LOCALAPPDATA|WSL_DISTRO_NAME|XDG_(CONFIG|STATE|CACHE)_HOME|(HTTPS?|ALL|NO)_PROXY|NODE_(EXTRA_CA_CERTS|COMPILE_CACHE)|MUSTER_(HYPERVISOR|EMULATE|IMAGE_MIRROR))$/i

/** Starts the listener in the background. @returns whether it also starts at every login */
export async function startListener(deps: VmDeps): Promise<boolean> {
  const { environment } = deps
  const { file, enable, startsNow } = autostartOf(environment, computerPath(deps))
  await disableAutostart(deps)
  if (file !== undefined) await replaceFile(file.path, file.text)
  const isEnabled = await succeeds(deps, enable)
  if (isEnabled && startsNow) return true
  if (!isEnabled) await disableAutostart(deps)
  const [program = '', ...args] = listenerCommand(environment, computerPath(deps))
  const env = { ...environment.childEnv, ...keptVariables(environment) }
  const child = spawn(program, args, { env, cwd: '/', detached: true, stdio: 'ignore', windowsHide: true })
  await once(child, 'spawn')
  child.unref()
  return isEnabled
}

/** Removes the listener from the programs that start at login, if it is among them. */
export async function disableAutostart(deps: VmDeps): Promise<void> {
  const { file, disable } = autostartOf(deps.environment, computerPath(deps))
  if (file !== undefined && !existsSync(file.path)) return
  await succeeds(deps, disable)
  if (file !== undefined) await removeFile(file.path)
}

/** Describes this system's way to start the listener for the registration in a folder. */
export function autostartOf(environment: VmEnvironment, folder: string): Autostart {
  const command = listenerCommand(environment, folder)
  const variables = keptVariables(environment)
  if (environment.platform === 'windows') {
    // A console program would otherwise open a window.
    const line = `conhost.exe --headless ${command.map((arg) => `"${arg}"`).join(' ')}`
    return {
      enable: ['reg.exe', 'add', RUN_KEY, '/v', NAME, '/d', line, '/f'],
      disable: ['reg.exe', 'delete', RUN_KEY, '/v', NAME, '/f'],
      startsNow: false,
    }
  }
  if (environment.platform === 'macos') {
    const path = join(environment.home, 'Library/LaunchAgents', `${NAME}.plist`)
    const domain = `gui/${process.getuid?.()}`
    return {
      file: { path, text: launchAgent(command, variables) },
      enable: ['launchctl', 'bootstrap', domain, path],
      disable: ['launchctl', 'bootout', domain, path],
      startsNow: true,
    }
  }
  const path = join(dirname(environment.configFolder), 'systemd/user', `${NAME}.service`)
  return {
    file: { path, text: systemdUnit(command, variables) },
    enable: ['systemctl', '--user', 'enable', '--now', path],
    disable: ['systemctl', '--user', 'disable', '--now', NAME],
    startsNow: true,
  }
}

function listenerCommand({ command }: VmEnvironment, folder: string): readonly string[] {
  return [...command, 'vm', 'listen', folder]
}

function keptVariables({ variables }: VmEnvironment): Variables {
  const kept = Object.entries(variables).filter(([name]) => KEPT.test(name))
  return Object.fromEntries(kept.map(([name, value = '']) => [name, value]))
}

function systemdUnit(command: readonly string[], variables: Variables): string {
  // systemd understands JSON's escapes. A colon before the command turns off the expansion of variables.
  const quote = (text: string) => JSON.stringify(text).replaceAll('%', '%%')
  const assignments = Object.entries(variables).map(([name, value]) => quote(`${name}=${value}`))
  return `[Unit]
Description=Muster: runs VMs on this computer for its owner

[Service]
ExecStart=:${command.map(quote).join(' ')}
Environment=${assignments.join(' ')}
Restart=on-failure
RestartSec=10
# VMs keep running when this service stops, and it keeps running when a VM runs out of memory.
KillMode=process
OOMPolicy=continue

[Install]
WantedBy=default.target
`
}

/** Without `ProcessType`, launchd would throttle the CPU and the disk of the VMs. */
function launchAgent(command: readonly string[], variables: Variables): string {
  const string = (text: string) => `<string>${text.replaceAll(/[&<>]/g, (sign) => `&#${sign.charCodeAt(0)};`)}</string>`
  const entries = Object.entries(variables).map(([name, value]) => `<key>${name}</key>${string(value)}`)
  return `<?xml version="1.0" encoding="UTF-8"?>
<plist version="1.0">
<dict>
  <key>Label</key>${string(NAME)}
  <key>ProgramArguments</key><array>${command.map(string).join('')}</array>
  <key>EnvironmentVariables</key><dict>${entries.join('')}</dict>
  <key>RunAtLoad</key><true/>
  <key>KeepAlive</key><dict><key>SuccessfulExit</key><false/></dict>
  <key>AbandonProcessGroup</key><true/>
  <key>ProcessType</key><string>Interactive</string>
</dict>
</plist>
`
}

async function succeeds({ environment, clock, signal }: VmDeps, argv: Argv): Promise<boolean> {
  // systemctl finds the user's service manager through this folder, also in WSL.
  const env = { ...environment.childEnv, XDG_RUNTIME_DIR: environment.variables['XDG_RUNTIME_DIR'] ?? '' }
  const { exitCode } = await runProgram({ argv, env, clock, signal, timeoutMs: 30_000 })
  signal.throwIfAborted()
  return exitCode === 0
}
