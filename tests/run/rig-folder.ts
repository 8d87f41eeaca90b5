import { chmodSync, mkdirSync, mkdtempDisposableSync, realpathSync, statfsSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isAvailable } from '../needs/missing.ts'
import { succeeds } from '../needs/probes.ts'

/** Free space for the machines of one lane. */
const GIB_PER_LANE = 6
/** Sockets are created several levels down, and their paths are limited to about 100 bytes. Scripts do not quote it. */
const SIMPLE_PATH = /^[\w/.-]{1,20}$/

/**
 * Chooses the folder in which the rigs keep their machines: MUSTER_RIG_FOLDER, or else memory, where machines are
 * created much faster, or else the temporary folder.
 *
 * @returns the folder, or why each candidate is unfit
 */
export function chooseRigFolder(lanes: number): { readonly folder: string } | { readonly problems: readonly string[] } {
  const requested = process.env['MUSTER_RIG_FOLDER']
  const problems: string[] = []
  for (const candidate of requested ? [requested] : new Set(['/dev/shm', tmpdir(), '/tmp'])) {
    try {
      const folder = realpathSync(candidate)
      const problem = findProblem(folder, lanes * GIB_PER_LANE)
      if (problem === undefined) return { folder }
      problems.push(`${folder} ${problem}`)
    } catch (error) {
      problems.push(`${candidate} cannot be used: ${(error as Error).message}`)
    }
  }
  return { problems }
}

function findProblem(folder: string, neededGiB: number): string | undefined {
  if (!SIMPLE_PATH.test(folder)) return 'has a path with special characters, or with more than 20 characters'
  const { bavail, bsize } = statfsSync(folder)
  const freeGiB = (bavail * bsize) / 1024 ** 3
  if (freeGiB < neededGiB) return `has ${freeGiB.toFixed(1)} GiB free, but ${neededGiB} are needed`

  using probe = mkdtempDisposableSync(join(folder, 'muster-probe-'))
  const program = join(probe.path, 'program')
  writeFileSync(program, '#!/bin/sh\n')
  for (const path of [probe.path, program]) chmodSync(path, 0o755)
  if (!succeeds(program)) return 'does not allow executing programs'

  // The rest matters only for machines, whose tests are skipped without these rights.
  if (!isAvailable('root') || !isAvailable('namespaces')) return undefined
  if (!succeeds('setpriv', '--reuid=65534', '--regid=65534', '--clear-groups', 'test', '-w', folder))
    return 'is not writable for other users, as /tmp is'
  if (succeeds('sh', '-c', 'findmnt --noheadings --output=OPTIONS --target "$0" | tail -n 1 | grep -qw nosuid', folder))
    return 'is mounted with nosuid, which breaks sudo in a container'
  return supportsOverlay(probe.path) ? undefined : "cannot hold an overlay's upper layer, as in Docker outside a volume"
}

function supportsOverlay(folder: string): boolean {
  const layers = ['lowerdir', 'upperdir', 'workdir']
  for (const name of layers) mkdirSync(join(folder, name))
  const options = layers.map((name) => `${name}=${join(folder, name)}`).join()
  return succeeds('unshare', '--mount', 'mount', '-t', 'overlay', '-o', options, 'overlay', folder)
}
