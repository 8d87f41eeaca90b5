import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { readNeeded } from '@muster/jobs/laptop/libraries.ts'
import { describe, expect, test } from 'vitest'
import { createCluster } from './cluster.ts'

/** rsync stands for a program that was built on the laptop. */
const PROGRAM = '/usr/bin/rsync'
const LIBRARY = 'libpopt.so.0'

describe('a program that was built on the laptop', { tags: ['rsync', 'python3'], timeout: 60_000 }, () => {
  /** @param worker - the filter for the worker's libraries. The login node lacks {@link LIBRARY} */
  function createProject(worker: string) {
    const cluster = createCluster()
    const filter = `if [ -n "$SLURM_JOB_ID" ]; then ${worker}; else grep -v ${LIBRARY}; fi`
    cluster.write({ 'cluster/bin/ldconfig': `#!/bin/sh\n/sbin/ldconfig "$@" | ${filter}\n` }, 0o755)
    cluster.write({ 'cluster/.profile': 'PATH=~/bin:$PATH', 'local/notes.txt': '' })
    copyFileSync(PROGRAM, join(cluster.root, 'local/simulate'))
    return cluster
  }

  test('gets the shared libraries that the cluster lacks, and no others', async () => {
    const { run } = createProject(`grep -v ${LIBRARY}`)
    const { code, stdout, stderr } = await run('./simulate --version >/dev/null && ldd simulate')
    expect([code, stdout.match(/\S+(?= => \S*muster-runs)/g)], stderr).toEqual([0, [LIBRARY]])
    expect(stderr).toContain(`lab lacks ${LIBRARY}`)
    expect((await run('true')).stderr).not.toContain('Uploaded')
  })

  test("uses the worker's own library if there is one", async () => {
    const { stdout } = await createProject('cat').run('ldd simulate')
    expect(stdout).toContain(LIBRARY)
    expect(stdout).not.toContain('muster-runs')
  })

  test('cannot name another file of the laptop as its library', async () => {
    const { root, run } = createProject(`grep -v ${LIBRARY}`)
    const path = join(root, 'local/simulate')
    writeFileSync(path, readFileSync(path, 'latin1').replace(LIBRARY, '/usr/bin/env'), 'latin1')
    expect(readNeeded(path)).toContain('/usr/bin/env')
    expect((await run('true')).stderr).not.toMatch(/lacks|libraries/)
  })

  test('may be damaged', () => {
    const path = join(createProject('cat').root, 'local/simulate')
    const original = readFileSync(path)
    for (let at = 0; at < 1024; at += 8) {
      writeFileSync(path, Buffer.from(original).fill(0xff, at, at + 8))
      expect(() => readNeeded(path)).not.toThrow()
    }
    writeFileSync(path, original.subarray(0, 100))
    expect(readNeeded(path)).toBeUndefined()
  })
})
