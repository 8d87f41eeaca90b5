import type { Cloud, CloudAccount } from './cloud.ts'
import { CloudError, type CloudErrorCode } from './cloud-error.ts'

/** Errors that trigger a reload. `denied` is included because new permissions may require a new session. */
const REFUSALS: ReadonlySet<CloudErrorCode> = new Set(['auth', 'denied'])

/**
 * Wraps a driver so that it is reopened after an authentication or permission error. Rotated credentials then take
 * effect without a restart. Credentials for a different account are rejected, because all machines would appear to be
 * gone.
 *
 * @param open - reads the credentials and opens the driver
 * @throws any error from the first call of `open`
 */
export async function withCredentialReload(open: () => Promise<Cloud>): Promise<Cloud> {
  let current = await open()
  let isRefused = false
  let owner: CloudAccount | undefined

  const renew = async (signal: AbortSignal) => {
    const next = await open().catch(() => current)
    if (owner !== undefined) requireSame(owner, await next.account(signal))
    current = next
    isRefused = false
  }

  const call = async <T>(operation: (cloud: Cloud) => Promise<T>, signal: AbortSignal): Promise<T> => {
    if (isRefused) await renew(signal)
    try {
      return await operation(current)
    } catch (error) {
      isRefused ||= error instanceof CloudError && REFUSALS.has(error.code)
      throw error
    }
  }

  return {
    traits: current.traits,
    async account(signal) {
      owner = await call((cloud) => cloud.account(signal), signal)
      return owner
    },
    catalog: (signal) => call((cloud) => cloud.catalog(signal), signal),
    create: (request, signal) => call((cloud) => cloud.create(request, signal), signal),
    find: (tags, reservation, signal) => call((cloud) => cloud.find(tags, reservation, signal), signal),
    get: (id, signal) => call((cloud) => cloud.get(id, signal), signal),
    list: (signal) => call((cloud) => cloud.list(signal), signal),
    delete: (id, signal) => call((cloud) => cloud.delete(id, signal), signal),
    release: (tags, reservation, signal) => call((cloud) => cloud.release(tags, reservation, signal), signal),
    console: (id, signal) => call((cloud) => cloud.console(id, signal), signal),
  }
}

function requireSame(known: CloudAccount, found: CloudAccount): void {
  if (found.id === known.id && found.region === known.region) return
  throw new CloudError(
    'auth',
    `The new credentials belong to account ${found.id}, but the machines belong to account ${known.id}`,
    {
      hint: 'Use credentials for the original account. To use a different account, add it as a new cloud: muster cloud add.',
    },
  )
}
