import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'

const SUPERVISOR = join(import.meta.dirname, '../../shell/supervise.py')
/** Exits with the number of the first signal that it gets. */
const COMMAND = `import signal as s
awaited = [s.SIGTERM, s.SIGUSR1]; s.pthread_sigmask(s.SIG_BLOCK, awaited); print(flush=True); exit(s.sigwait(awaited))`

test('the command gets SIGTERM if Slurm has signaled only the batch script', { tags: ['python3'] }, async () => {
  using run = mkdtempDisposableSync(join(tmpdir(), 'muster-supervise-'))
  const args = [SUPERVISOR, run.path, join(run.path, 'usage'), '1 100', 'none', '', 'python3', '-c', COMMAND]
  const supervisor = spawn('python3', args, { cwd: run.path })
  await once(supervisor.stdout, 'data')
  supervisor.kill('SIGALRM')
  expect(await once(supervisor, 'exit')).toEqual([15, null])
})
