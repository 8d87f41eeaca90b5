import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { CHECKOUT } from './checkout.ts'
import type { DemoCli } from './cli.ts'

/** The example's result, relative to the checkout. */
export const PLOT = 'examples/analysis/pendulum.png'

const HELLO = 'echo "Hello from Slurm job $SLURM_JOB_ID on $SLURMD_NODENAME" | tee hello.txt\n'

/** Runs a job that needs no software, in a new folder. @returns whether its result has arrived */
export async function runHello(cli: DemoCli, folder: string): Promise<boolean> {
  await mkdir(folder)
  await writeFile(join(folder, 'hello.sh'), HELLO)
  const { code } = await cli.show('muster run -- sh hello.sh', folder)
  return code === 0 && /job \d+ on worker-/.test(await readFile(join(folder, 'hello.txt'), 'utf8').catch(() => ''))
}

/** Runs `examples/analysis`, whose software comes from conda-forge. @returns whether its plot has arrived */
export async function runAnalysis(cli: DemoCli): Promise<boolean> {
  const plot = join(CHECKOUT, PLOT)
  // The plot of an earlier run would prove nothing.
  await rm(plot, { force: true })
  const { code } = await cli.show('cd examples/analysis && muster run -- python analyze.py', CHECKOUT)
  return code === 0 && (await readFile(plot, 'latin1').catch(() => '')).startsWith('\x89PNG')
}
