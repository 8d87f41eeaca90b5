import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { runTool } from '../../image/run-tool.ts'
import { readLibrary } from '../../library.ts'
import type { Ended, RunningProgram } from '../../program.ts'
import type { StockMachine } from '../stock-machine.ts'

/** What a browser requests once it has drawn `BROWSER_PAGE`. */
export const DRAWN_PATH = '/drawn'
/** A page for a desktop's browser. */
export const BROWSER_PAGE = `<title>Hello</title><style>@keyframes appear { from { opacity: 0 } }</style>
<h1 style="animation: appear 3s" onanimationend="fetch('${DRAWN_PATH}')">Hello from the test</h1>`

/** Values for a market entry. */
export interface EntryValues {
  readonly parameters?: Readonly<Record<string, string>>
  /** Sections to append to the entry. */
  readonly sections?: string
}

/** Someone with a laptop and an ssh key, who applies market entries and follows their usage lines. */
export interface Researcher {
  readonly publicKey: string
  /** A folder on the laptop. */
  readonly folder: string
  tryApply(machine: StockMachine, entry: string, values?: EntryValues): Promise<Ended>
  /** Applies an entry and expects the outcome "applied". @returns the output, which ends with the usage lines */
  apply(machine: StockMachine, entry: string, values?: EntryValues): Promise<string>
  /** Starts an ssh command line on the laptop. It is stopped with the network. */
  start(line: string, stdin?: string): RunningProgram
  /** Runs a script in a login shell, through an ssh command line. @returns its trimmed output */
  inShell(line: string, script: string): Promise<string>
}

/** Creates a researcher on the laptop in a machine's network. */
export async function createResearcher({ laptop, mirror }: StockMachine): Promise<Researcher> {
  const folder = mirror.folder
  const [key, config] = [join(folder, 'id'), join(folder, 'ssh-config')]
  await runTool('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', '', '-f', key])
  const options = ['BatchMode yes', 'StrictHostKeyChecking no', 'UserKnownHostsFile /dev/null', 'LogLevel ERROR']
  writeFileSync(config, [`IdentityFile ${key}`, 'StreamLocalBindUnlink yes', ...options].join('\n'))
  const start: Researcher['start'] = (line, stdin = '') =>
    laptop.start('sh', ['-c', line.replace(/^ssh /, `exec ssh -F ${config} `)], { stdin })
  const tryApply: Researcher['tryApply'] = async (machine, entry, values = {}) => {
    const { parameters = {}, sections = '' } = values
    const lines = Object.entries(parameters).map(([name, value]) => `${name} = ${value}\n`)
    await machine.run('cat > /root/parameters', { stdin: lines.join('') })
    return machine.apply(`${readLibrary(entry)}\n${sections}`, '--parameters', '/root/parameters')
  }
  return {
    publicKey: readFileSync(`${key}.pub`, 'utf8').trim(),
    folder,
    tryApply,
    async apply(machine, entry, values) {
      const { code, stdout, stderr } = await tryApply(machine, entry, values)
      const journal = code === 0 ? '' : await machine.must('journalctl --lines 40 --no-pager')
      expect(code, `${entry}:\n${(stdout + stderr).slice(-5000)}\n${journal}`).toBe(0)
      return stdout
    },
    start,
    async inShell(line, script) {
      const { code, stdout, stderr } = await start(`${line} bash -l`, script).ended
      expect(code, `${script}\n${stdout}${stderr}`).toBe(0)
      return stdout.trim()
    },
  }
}

/** Finds the last usage line that matches in the output of an apply. */
export function usageLine(output: string, pattern: RegExp): string {
  const line = output.match(new RegExp(pattern, 'gm'))?.at(-1)
  if (line === undefined) throw new Error(`no usage line matches ${pattern}:\n${output.slice(-1000)}`)
  return line
}
