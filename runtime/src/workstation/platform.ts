import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { basename, isAbsolute, join, posix, win32 } from 'node:path'
import { pathToFileURL } from 'node:url'
import { replaceFile } from '../files/durable-file.ts'
import { readProgram } from '../process/run-program.ts'
import { systemClock } from '../time/clock.ts'
import { CliError } from './cli-error.ts'

/** The kind of computer that the CLI runs on. Other Unix systems count as Linux. */
export type Platform = 'linux' | 'wsl' | 'macos' | 'windows'

/** The parts of the CLI's environment that this module needs. */
interface Computer {
  readonly platform: Platform
  readonly childEnv: Readonly<Record<string, string>>
}

/** Identifies the platform. @param system - `process.platform` */
export function detectPlatform(system: NodeJS.Platform, env: NodeJS.ProcessEnv): Platform {
  if (system === 'win32') return 'windows'
  if (system === 'darwin') return 'macos'
  return env['WSL_DISTRO_NAME'] ? 'wsl' : 'linux'
}

/** Returns Muster's own folders. macOS follows XDG too, as most command-line tools do there. */
export function userFolders(
  platform: Platform,
  env: NodeJS.ProcessEnv,
  home: string,
): { readonly configFolder: string; readonly stateFolder: string } {
  // The XDG specification requires ignoring relative paths.
  const folder = (name: string, usual: string) => {
    const given = env[name] ?? ''
    return join(isAbsolute(given) ? given : usual, 'muster')
  }
  // Not the roaming profile, which would copy this device's keys to other computers.
  const local = platform === 'windows' ? env['LOCALAPPDATA'] || join(home, 'AppData', 'Local') : undefined
  return {
    configFolder: folder('XDG_CONFIG_HOME', local ?? join(home, '.config')),
    stateFolder: folder('XDG_STATE_HOME', local ?? join(home, '.local', 'state')),
  }
}

const FOR_PROGRAMS = ['PATH', 'HOME', 'LANG', 'TMPDIR']
/** What ssh needs for the user's keys, jump host or `ProxyCommand`. */
const FOR_SSH = [
  ...['USER', 'LOGNAME', 'SSH_AUTH_SOCK', 'SSH_ASKPASS', 'SSH_ASKPASS_REQUIRE', 'SSH_SK_PROVIDER'],
  ...['KRB5CCNAME', 'KRB5_CONFIG'],
  ...['http_proxy', 'https_proxy', 'all_proxy', 'no_proxy'].flatMap((name) => [name, name.toUpperCase()]),
]
const FOR_PROGRAMS_ON: Readonly<Record<Platform, readonly string[]>> = {
  linux: [
    'DISPLAY',
    'WAYLAND_DISPLAY',
    'XAUTHORITY',
    'XDG_RUNTIME_DIR',
    'XDG_CURRENT_DESKTOP',
    'DBUS_SESSION_BUS_ADDRESS',
    'BROWSER',
  ],
  wsl: ['WSL_DISTRO_NAME', 'WSL_INTEROP', 'BROWSER', 'DISPLAY'],
  macos: ['BROWSER'],
  windows: ['SystemRoot', 'ProgramData', 'USERPROFILE', 'PATHEXT', 'TEMP'],
}

/** Selects the variables that ssh, a browser and other child processes need. */
export function childEnvironment(platform: Platform, env: NodeJS.ProcessEnv): Readonly<Record<string, string>> {
  const names = [...FOR_PROGRAMS, ...FOR_SSH, ...FOR_PROGRAMS_ON[platform]]
  // An empty or relative entry would find a git, ssh or rsync in the working folder, which may be a stranger's.
  const { delimiter, isAbsolute: isFixed } = platform === 'windows' ? win32 : posix
  const path = env['PATH']?.split(delimiter).filter(isFixed).join(delimiter)
  return Object.fromEntries(
    names.map((name) => [name, (name === 'PATH' ? path : env[name]) ?? '']).filter(([, value]) => value !== ''),
  )
}

/** Refuses a command that needs rsync, or a shell in the ssh configuration. @throws {CliError} unsupported-platform */
export function requirePosix({ platform }: Pick<Computer, 'platform'>, command: string): void {
  if (platform !== 'windows') return
  throw new CliError('unsupported-platform', `${command} needs WSL on Windows`, {
    hint: 'Run "wsl --install", then install Node.js and Muster inside WSL, and run the command there.',
  })
}

/** Returns the next step for a user who lacks ssh or rsync. */
export function installHint({ platform }: Pick<Computer, 'platform'>, program: 'ssh' | 'rsync'): string {
  const name = program === 'ssh' ? 'openssh-client' : program
  return platform === 'macos'
    ? `macOS includes ${program}. Check that /usr/bin is in your PATH.`
    : `Install it, for example with: sudo apt install ${name}`
}

/**
 * Returns rsync options that rsync 3, and the rsync 2.6.9 and openrsync of macOS, all have. These disagree on how to quote
 * a remote path, so remote paths must need no quoting.
 */
export function portableRsyncOptions({ platform }: Pick<Computer, 'platform'>): readonly string[] {
  // With the old compression of Apple's rsync, an rsync before 3.5 cannot resume a file of more than 1 GiB.
  return platform === 'macos' ? ['-p', '-t'] : ['-p', '-t', '-z']
}

/** Returns the command that opens a URL or a file, or undefined if there is no desktop. */
export function browserCommand(
  { platform, childEnv }: Computer,
  url: string,
): readonly [string, ...string[]] | undefined {
  if (childEnv['BROWSER'] !== undefined) return [childEnv['BROWSER'], url]
  if (platform === 'macos') return ['open', url]
  // Unlike "start", this needs no shell, which would interpret the ampersands in a URL.
  if (platform === 'windows' || platform === 'wsl') return ['rundll32.exe', 'url.dll,FileProtocolHandler', url]
  return (childEnv['DISPLAY'] ?? childEnv['WAYLAND_DISPLAY']) === undefined ? undefined : ['xdg-open', url]
}

/** Opens the user's browser. The URL becomes an argument, so it must have no secret. @returns whether one was started */
export async function openBrowser(environment: Computer, url: string): Promise<boolean> {
  const [program, ...args] = browserCommand(environment, url) ?? []
  if (program === undefined) return false
  const child = spawn(program, args, { env: environment.childEnv, stdio: 'ignore', detached: true })
  child.unref()
  return await new Promise((resolve) => child.once('spawn', () => resolve(true)).once('error', () => resolve(false)))
}

/**
 * Returns where to write a page for the browser. A snap, such as Ubuntu's Firefox, can read neither the hidden folders
 * in a home nor /tmp, so it gets the page in its own folder.
 *
 * @param usual - the path for any other browser
 */
export async function pathForBrowser(
  { childEnv, home }: Computer & { readonly home: string },
  usual: string,
): Promise<string> {
  if (!existsSync(join(home, 'snap'))) return usual
  const argv = ['xdg-settings', 'get', 'default-web-browser'] as const
  const browser = await readProgram({ argv, env: childEnv, clock: systemClock, timeoutMs: 5000 }).catch(() => '')
  // snapd names its desktop files SNAP_APP.desktop.
  const [, snap] = /^([a-z0-9-]+)_/.exec(browser) ?? []
  if (snap === undefined || !existsSync(join(home, 'snap', snap, 'common'))) return usual
  return join(home, 'snap', snap, 'common', `muster-${basename(usual)}`)
}

/** Opens a URL with a secret through a private file, which the caller removes. Other users can read a browser's arguments. */
export async function openSecretUrl(environment: Computer, url: string, file: string): Promise<void> {
  // A browser on Windows cannot open a path in WSL.
  if (environment.platform === 'wsl') return
  await replaceFile(file, `<!doctype html><meta http-equiv="refresh" content="0;url=${url}">`)
  await openBrowser(environment, pathToFileURL(file).href)
}
