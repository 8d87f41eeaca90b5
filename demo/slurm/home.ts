import { existsSync } from 'node:fs'
import { cp, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { getCACertificates } from 'node:tls'
import { formatExports, runToEnd, writeScript } from '../program.ts'
import type { SlurmSite } from './site.ts'

const MIRRORS_FILE = '.config/muster/mirrors'
/** The user's settings for downloads, which her jobs need because they run on her computer. */
const DOWNLOAD_VARIABLES = /^((https?|all|no)_proxy|PIP_INDEX_URL|UV_(DEFAULT_INDEX|INDEX_URL))$/i
const LOOKUP_TIMEOUT_MS = 60_000

/** The file that sets up a login or a job on the cluster. Jobs read it again, because /etc/profile resets PATH. */
export function profileOf({ folder }: SlurmSite): string {
  return join(folder, 'home/.profile')
}

/** Creates the home that the head and the workers share, so that jobs write nothing to the user's own. */
export async function createClusterHome(site: SlurmSite, env: NodeJS.ProcessEnv, signal: AbortSignal): Promise<void> {
  const home = join(site.folder, 'home')
  const certificates = join(site.folder, 'ca.pem')
  // Slim images have no certificates, but Node.js does.
  const system = existsSync('/etc/ssl/certs') ? getCACertificates('system') : []
  await writeFile(certificates, [...new Set([...getCACertificates('default'), ...system]), ''].join('\n'))
  const variables = {
    ...Object.fromEntries(Object.entries(env).filter(([name]) => DOWNLOAD_VARIABLES.test(name))),
    CONDA_CHANNEL_ALIAS: env['CONDA_CHANNEL_ALIAS'] || (await findCondaForge(signal)),
    HOME: home,
    PATH: site.path,
    SLURM_CONF: site.config,
    MUSTER_SCRATCH: site.folder,
    // By default, Open MPI avoids loopback between nodes.
    OMPI_MCA_btl_tcp_if_include: 'lo',
    SSL_CERT_FILE: certificates,
    MAMBA_SSL_VERIFY: certificates,
  }
  await writeScript(profileOf(site), formatExports(variables))
  const mirrors = join(homedir(), MIRRORS_FILE)
  if (existsSync(mirrors)) await cp(mirrors, join(home, MIRRORS_FILE), { dereference: true })
}

/** Returns the base URL of conda-forge. If it is unreachable, the first job that needs it reports that. */
async function findCondaForge(signal: AbortSignal): Promise<string | undefined> {
  const args = ['--use-env-proxy', '--use-system-ca', join(import.meta.dirname, 'find-conda-forge.ts')]
  const { lines } = await runToEnd({ program: process.execPath, args, timeoutMs: LOOKUP_TIMEOUT_MS }, signal)
  return lines.find((line) => /^https:\S+$/.test(line))
}
