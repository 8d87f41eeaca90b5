import type { LeadingScript } from '../document.ts'

/** Whether and how a script runs, as determined by its first line. */
export type Shebang =
  | { readonly isRun: true; readonly phase: 'before' | 'after'; readonly interpreter: LeadingScript['interpreter'] }
  | {
      readonly isRun: false
      readonly reason: string
      readonly hint: string
      readonly interpreter: LeadingScript['interpreter']
    }

const SUPPORTED = 'Start it with #!/bin/bash, or with #!/bin/sh.before to run it before the plugins.'
/** Matches the `-S` option of `env`. The line is already split here, so it is dropped. */
const SPLIT = /^(?:-[0iv]*S|--split-string=?)/

/**
 * Parses the first line of a script. The phase is a suffix of the shell (`sh.before`) or the last argument (`sh
 * before`), and defaults to `after`. Other arguments are passed to the shell as separate flags.
 *
 * Suffixed shells and `#!/bin/sh` run under bash, in POSIX mode only for plain `sh`, as on the images that contexts
 * were written for. Other shells run as specified.
 */
export function readShebang(firstLine: string): Shebang {
  const args = firstLine.slice(2).trim().split(/\s+/)
  const isEnv = args[0]?.endsWith('/env') === true && args.length > 1
  const { settings, command } = isEnv ? readEnvArgs(args.slice(1)) : { settings: [], command: args }
  const [program = '', ...others] = command
  const last = others.at(-1) ?? ''
  const { shell, suffix = isPhase(last) ? last : undefined } = splitSuffix(program.slice(program.lastIndexOf('/') + 1))
  const flags = isPhase(last) ? others.slice(0, -1) : others
  const found = { ...interpreterOf(program, shell, suffix), ...(flags.length === 0 ? {} : { flags }) }
  const interpreter =
    settings.length === 0
      ? found
      : { program: '/usr/bin/env', posix: false, flags: [...settings, found.program, ...flags] }
  if (!shell.endsWith('sh')) {
    const reason = program === '' ? 'it specifies no interpreter' : `"${program}" is not a shell`
    return {
      isRun: false,
      reason,
      hint: 'Only shell scripts are run. Call other languages from a shell script.',
      interpreter,
    }
  }
  if (suffix !== undefined && !isPhase(suffix)) {
    return { isRun: false, reason: `".${suffix}" is not a phase`, hint: SUPPORTED, interpreter }
  }
  return { isRun: true, phase: suffix ?? 'after', interpreter }
}

/** Splits the arguments of `env` into its own flags and variables, and the command. */
function readEnvArgs(args: readonly string[]) {
  const split = [(args[0] ?? '').replace(SPLIT, ''), ...args.slice(1)]
    .map((arg) => arg.replace(/^["']|["']$/g, ''))
    .filter((arg) => arg !== '')
  const count = split.findIndex((arg) => !arg.startsWith('-') && !arg.includes('='))
  return count === -1
    ? { settings: [], command: split }
    : { settings: split.slice(0, count), command: split.slice(count) }
}

function isPhase(arg: string): arg is 'before' | 'after' {
  return arg === 'before' || arg === 'after'
}

function splitSuffix(name: string): { readonly shell: string; readonly suffix: string | undefined } {
  const dot = name.indexOf('.')
  if (dot === -1) return { shell: name, suffix: undefined }
  return { shell: name.slice(0, dot), suffix: name.slice(dot + 1) }
}

function interpreterOf(program: string, shell: string, phase: string | undefined) {
  if (shell === 'sh') return { program: '/bin/bash', posix: phase === undefined }
  if (shell === 'bash') return { program: '/bin/bash', posix: false }
  const dot = program.lastIndexOf(`${shell}.`)
  return { program: dot > 0 ? program.slice(0, dot + shell.length) : program, posix: false }
}
