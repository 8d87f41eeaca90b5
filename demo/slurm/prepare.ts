import { hash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { CHECKOUT } from '../checkout.ts'
import { runToEnd } from '../program.ts'
import { createSite, drawLoopbackAddress, type SlurmSite } from './site.ts'

/** A Slurm that has run a task on this computer, or else one line with the reason and the remedy. */
export type DemoSlurm = { readonly site: SlurmSite } | { readonly site?: undefined; readonly problem: string }

const CACHE = '.cache/slurm'
/** apt gives up on a stalled connection much earlier. This limits one that only trickles. */
const DOWNLOAD_TIMEOUT_MS = 600_000
/** The self-test takes about two seconds on an idle computer. */
const SELF_TEST_TIMEOUT_MS = 90_000

/**
 * Downloads the distribution's Slurm unless it is cached, and proves on a throwaway cluster that it works here.
 *
 * @param folder - the demo's temporary folder
 * @throws the signal's reason
 */
export async function prepareSlurm(
  folder: string,
  write: (line: string) => void,
  signal: AbortSignal,
): Promise<DemoSlurm> {
  const unpacked = join(CHECKOUT, CACHE, await identifySystem())
  if (!existsSync(unpacked)) {
    write(`Downloading Slurm into ${CACHE} (first run only) …`)
    const args = [join(import.meta.dirname, 'fetch-packages.sh'), unpacked]
    const { code, lines } = await runToEnd({ program: 'sh', args, timeoutMs: DOWNLOAD_TIMEOUT_MS }, signal)
    if (code === null) return { problem: 'its download timed out. Check your network, and start again.' }
    if (code !== 0) return { problem: lines.at(-1) ?? 'its download failed. Start again.' }
  }
  const problem = await runSelfTest(await createSite(join(folder, 'test'), unpacked), signal)
  return problem === undefined ? { site: await createSite(join(folder, 'slurm'), unpacked) } : { problem }
}

/** A checkout may be shared with a container or with other computers, which need other packages. */
async function identifySystem(): Promise<string> {
  const release = await readFile('/etc/os-release', 'utf8').catch(() => '')
  const installed = ['/usr/bin/python3', '/usr/bin/rsync'].filter(existsSync)
  return hash('sha256', `${process.arch} ${installed} ${release}`).slice(0, 12)
}

/** @returns why Slurm does not work, if it does not */
async function runSelfTest(site: SlurmSite, signal: AbortSignal): Promise<string | undefined> {
  // The shell remains as the reaper's parent, so that killing it ends the daemons.
  const script = '. "$1/settings" && python3 -I "$0/reaper.py" sh "$0/self-test.sh" "$@"; exit'
  const args = ['-c', script, import.meta.dirname, site.folder, drawLoopbackAddress()]
  const { code, lines } = await runToEnd({ program: 'sh', args, timeoutMs: SELF_TEST_TIMEOUT_MS }, signal)
  if (code === 0) return undefined
  if (lines.some((line) => line.includes('Address already in use')))
    return 'another program uses its port 6817 or 6818. Stop that, or run the demo in a container.'
  if (!Object.values(networkInterfaces()).some((list) => list?.some((one) => one.family === 'IPv4' && !one.internal)))
    return 'it needs an IPv4 address besides loopback. Connect to a network, and start again.'
  const reason = code === null ? 'timeout' : (lines.find((line) => line.includes('fatal:')) ?? lines.at(-1))
  return `it fails on this computer (${reason}). Delete ${CACHE} and start again, or run the demo in a container.`
}
