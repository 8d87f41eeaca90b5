import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { headScript } from '../../src/jobs/cluster/shell.ts'

test("a job's name cannot add somebody else's job to the queue", () => {
  const job = '7\tmax\tPENDING\t1700000000\tN/A\t\tNone\t'
  const name = '\n8\temmy\tRUNNING\t1\t1'.padEnd(24)
  const input = `${headScript()}\nbatch=slurm; squeue() { echo '${job}${name}'; }; list_queue 15`
  expect(execFileSync('bash', { input, encoding: 'utf8' })).toContain(`muster\tjob\t${job}\nmuster\ttotal\t1\n`)
})
