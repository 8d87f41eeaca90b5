import { join } from 'node:path'
import { SHIPPED_PROGRAMS } from '@muster/packaging/shipped-program.ts'
import { startProgram } from '../../program.ts'
import { type Findings, joinFindings, timeFindings } from './findings.ts'

const WORKERS = 1000
const LIMIT_MS = 50

/** Measures the CPU time from a queue report to the desired counts for all clouds. */
export async function decisionCost(turns: number): Promise<Findings> {
  const { flags = [] } = SHIPPED_PROGRAMS.find(({ name }) => name === 'muster-agent') ?? {}
  const args = [...flags, join(import.meta.dirname, 'decision-entry.ts'), String(WORKERS), String(turns)]
  const { code, stdout, stderr } = await startProgram(process.execPath, args).ended
  if (code !== 0) throw new Error(`the decision process exited with code ${code}:\n${stderr}`)
  const times = Object.entries(JSON.parse(stdout) as Record<string, readonly number[]>)
  return joinFindings(
    times.map(([state, all]) => timeFindings(`decision at ${WORKERS} workers, ${state}`, all, LIMIT_MS, 'ms')),
    'decisions: CPU time without JIT, as in the shipped agent; includes the first decision, excludes reading the queue',
  )
}
