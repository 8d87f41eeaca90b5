import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type ProgramOptions, type RunningProgram, startMuster } from '../../program.ts'
import { type EndedHere, type HereOptions, runHere } from './in-process-cli.ts'

/** A user's CLI: `muster` with its own configuration folder and working folder. */
export interface CommandLine extends Disposable {
  readonly folder: string
  readonly credentialsFile: string
  /** Runs a command to completion in this process. */
  run(args: readonly string[], options?: HereOptions): Promise<EndedHere>
  /** Starts `bin/muster` as a process. */
  start(args: readonly string[], options?: ProgramOptions): RunningProgram
  /** Writes a file into the folder and returns its path. */
  file(name: string, content: string | Uint8Array): string
  /** Content and permission bits of the stored sign-ins; undefined when there are none. */
  credentials(): { readonly text: string; readonly mode: number } | undefined
}

/** Creates a CLI whose only configuration is this coordinator, if one is given. */
export function createCommandLine(server?: string): CommandLine {
  const folder = mkdtempSync(join(tmpdir(), 'muster-cli-'))
  const credentialsFile = join(folder, 'config', 'muster', 'credentials.json')
  const withEnvironment = <O extends HereOptions | ProgramOptions>(options?: O) => ({
    ...options,
    env: { XDG_CONFIG_HOME: join(folder, 'config'), MUSTER_SERVER: server ?? '', MUSTER_TOKEN: '', ...options?.env },
  })
  return {
    folder,
    credentialsFile,
    run: (args, options) => runHere(args, withEnvironment({ ...options, env: { HOME: folder, ...options?.env } })),
    start: (args, options) => startMuster('muster', args, withEnvironment(options)),
    file(name, content) {
      const path = join(folder, name)
      writeFileSync(path, content)
      return path
    },
    credentials() {
      if (!existsSync(credentialsFile)) return undefined
      return { text: readFileSync(credentialsFile, 'utf8'), mode: statSync(credentialsFile).mode & 0o777 }
    },
    [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }),
  }
}
