import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { HOST } from '@muster/packaging/architecture.ts'
import { type BuiltProgram, finishProgram } from '@muster/packaging/build-program.ts'
import { bundleProgram } from '@muster/packaging/bundle.ts'
import { makeCliPackage, PACKED_PROGRAMS } from '@muster/packaging/npm-packages.ts'
import { shippedProgram } from '@muster/packaging/shipped-program.ts'
import { PROJECT_ROOT } from '../program.ts'
import { CURRENT_VERSION } from './previous-release.ts'

/** Between the previous release and this checkout's version. */
export const BROKEN_VERSION = CURRENT_VERSION.replace(/(-.*)?$/, '-0.broken')
/** While this file exists on its machine, the broken VM agent stays on trial instead of crashing. */
export const PROLONG_TRIAL = '/run/prolong-trial'

/** Code to append to a program. Both pass their self-test. */
const FAULTS = {
  // It works with the machine's state for a whole trial, and crashes instead of confirming itself.
  'muster-agent': `
const fs = require('node:fs')
const { rename } = fs.promises
fs.promises.rename = async (from, to) => {
  if (to !== '/var/lib/muster/versions/current') return await rename(from, to)
  while (fs.existsSync('${PROLONG_TRIAL}')) await new Promise((resolve) => setTimeout(resolve, 200))
  process.exit(1)
}`,
  'muster-cloud-agent': `if (process.argv[2] === 'run') process.exit(1)`,
} as const

/** A program that has a fault in a broken build. */
export type BrokenProgram = keyof typeof FAULTS

function inputOf(out: string) {
  return { root: PROJECT_ROOT, commit: undefined, version: BROKEN_VERSION, out, epoch: 0, architecture: HOST }
}

async function build(name: string, broken: BrokenProgram, out: string, agent?: string): Promise<BuiltProgram> {
  const [input, program, outfile] = [inputOf(out), shippedProgram(name), join(out, `${name}.cjs`)]
  const bundle = await bundleProgram({ ...input, program, outfile })
  if (name === broken) appendFileSync(outfile, `\n;{${FAULTS[broken]}}\n`)
  return await finishProgram(input, program, { bundle, outfile, agent: program.carriesAgent && agent })
}

/** Builds the current VM agent with its fault. @returns the executable, in `out` */
export async function makeBrokenAgent(out: string): Promise<string> {
  return (await build('muster-agent', 'muster-agent', out)).file
}

/** Builds the current npm package with the fault of one program. @returns the tarball, in `out` */
export async function makeBrokenPackage(broken: BrokenProgram, out: string): Promise<string> {
  const built: BuiltProgram[] = []
  for (const name of PACKED_PROGRAMS) built.push(await build(name, broken, out, built[0]?.file))
  return await makeCliPackage(inputOf(out), built)
}
