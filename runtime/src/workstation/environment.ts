import { childEnvironment, detectPlatform, type Platform, userFolders } from './platform.ts'

/** Settings from the environment, read once in the entry file. */
export interface Environment {
  /** MUSTER_SERVER */
  readonly server: string | undefined
  /** MUSTER_TOKEN, for scripts that keep their token elsewhere. */
  readonly token: string | undefined
  /** MUSTER_CLIENT_KEY and MUSTER_CLIENT_KEY_FILE: a client key to sign with, instead of this CLI's own keys. */
  readonly clientKey?: string | undefined
  readonly clientKeyFile?: string | undefined
  /** MUSTER_PROGRAMS: a folder with the Linux executables that are uploaded to gateways. */
  readonly programsFolder?: string | undefined
  /** MUSTER_CLUSTER: where jobs run without --cluster. */
  readonly cluster?: string | undefined
  readonly platform: Platform
  /** Folder of the stored sign-ins: `$XDG_CONFIG_HOME/muster`. */
  readonly configFolder: string
  /** Folder of virtual machines on this computer: `$XDG_STATE_HOME/muster`. */
  readonly stateFolder: string
  /** Minimal environment for child processes. It never includes the token. */
  readonly childEnv: Readonly<Record<string, string>>
  /** All variables, in which the clouds' clients keep credentials. Never pass them to a child process. */
  readonly variables: Readonly<Record<string, string | undefined>>
  /** Hostname of this machine, used to name its tokens and keys. */
  readonly hostname: string
  /** The user's home folder. */
  readonly home: string
  /** The current folder, which `muster run` copies. */
  readonly workingFolder: string
  /** The arguments that start this program. */
  readonly command: readonly string[]
}

/** Reads the CLI's settings from environment variables. */
export function readEnvironment(
  env: NodeJS.ProcessEnv,
  {
    home,
    hostname,
    workingFolder = home,
    command = ['muster'],
  }: Pick<Environment, 'home' | 'hostname'> & Partial<Pick<Environment, 'command' | 'workingFolder'>>,
): Environment {
  const platform = detectPlatform(process.platform, env)
  return {
    // Treat empty variables as unset.
    server: env['MUSTER_SERVER'] || undefined,
    token: env['MUSTER_TOKEN'] || undefined,
    clientKey: env['MUSTER_CLIENT_KEY'] || undefined,
    clientKeyFile: env['MUSTER_CLIENT_KEY_FILE'] || undefined,
    programsFolder: env['MUSTER_PROGRAMS'] || undefined,
    cluster: env['MUSTER_CLUSTER'] || undefined,
    platform,
    ...userFolders(platform, env, home),
    childEnv: childEnvironment(platform, env),
    variables: env,
    hostname,
    home,
    workingFolder,
    command,
  }
}
