import { spawnSync } from 'node:child_process'
import { mkdirSync, realpathSync, rmSync, statfsSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { SEARCH_PATH } from '../needs/probes.ts'

/** Free space for a full run. */
const NEEDED_BYTES = 2 * 1024 ** 3

/** The caller's variables that reach the unit and integration tests. */
const INHERITED =
  /^(CI|TERM|NO_COLOR|USER|LOGNAME|LD_LIBRARY_PATH|NODE_EXTRA_CA_CERTS|SSL_CERT_(FILE|DIR)|VITEST_\w+|MUSTER_(PROGRAMS|RUNS|SCREENSHOTS|SEED|TIMEOUT_FACTOR))$/

/**
 * Chooses the parent of a run's temporary files. Memory is best, because much of the tested code waits for fsync.
 * TMPDIR comes last, because the path of a socket is limited to about 100 bytes, and some tests switch users.
 */
export function findTemporaryFolder(isSystem: boolean): string {
  // The runner of the system tests has checked a folder for the rigs, and passes it as TMPDIR.
  const candidates = isSystem ? [] : ['/dev/shm', '/tmp', '/var/tmp']
  return realpathSync(candidates.find((folder) => isUsable(folder, NEEDED_BYTES)) ?? tmpdir())
}

/** Whether a folder has enough space and allows executing programs. */
function isUsable(folder: string, bytes: number): boolean {
  const probe = join(folder, `muster-probe-${process.pid}`)
  try {
    const { bavail, bsize } = statfsSync(folder)
    writeFileSync(probe, '#!/bin/sh\n', { mode: 0o700 })
    const canExecute = spawnSync(probe).status === 0
    rmSync(probe)
    return canExecute && bavail * bsize > bytes
  } catch {
    return false
  }
}

/**
 * Returns the environment of the unit and integration tests, which is the same for everybody. It keeps them away from
 * the caller's home, credentials, proxies, locale and time zone.
 *
 * @param folder - the run's temporary folder, in which the home is created
 */
export function createEnvironment(folder: string): NodeJS.ProcessEnv {
  const home = join(folder, 'home')
  mkdirSync(home)
  return {
    ...Object.fromEntries(Object.entries(process.env).filter(([name]) => INHERITED.test(name))),
    // The system's programs come before the shims of version managers, which are slow and need the real home.
    PATH: [dirname(process.execPath), '/usr/bin', '/bin', SEARCH_PATH].join(delimiter),
    HOME: home,
    TMPDIR: folder,
    LANG: 'C.UTF-8',
    TZ: 'UTC',
  }
}
