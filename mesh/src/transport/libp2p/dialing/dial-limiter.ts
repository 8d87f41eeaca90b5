import { MeshError } from '../../../mesh-error.ts'

/** Runs a task once its tenant has a free slot. */
export type DialLimiter = <T>(tenant: string, signal: AbortSignal, task: () => Promise<T>) => Promise<T>

/** Limits the number of concurrent dials of each tenant, so that none can use up the dials of a shared host. */
export function createDialLimiter(maxAtOnce: number): DialLimiter {
  const tenants = new Map<string, { running: number; readonly waiting: Set<() => void> }>()
  return async (name, signal, task) => {
    const tenant = tenants.get(name) ?? { running: 0, waiting: new Set() }
    tenants.set(name, tenant)
    if (tenant.running >= maxAtOnce) await waitForSlot(tenant.waiting, signal)
    else tenant.running += 1
    try {
      return await task()
    } finally {
      const [next] = tenant.waiting
      // The slot passes to the next waiting task.
      if (next !== undefined) next()
      else tenant.running -= 1
      if (tenant.running === 0) tenants.delete(name)
    }
  }
}

/** Waits for a slot. @throws {MeshError} unreachable - the signal aborted first */
function waitForSlot(waiting: Set<() => void>, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const end = () => {
      waiting.delete(onSlot)
      signal.removeEventListener('abort', onAbort)
    }
    const onSlot = () => {
      end()
      resolve()
    }
    const onAbort = () => {
      end()
      reject(new MeshError('unreachable', 'Too many concurrent dials'))
    }
    waiting.add(onSlot)
    signal.addEventListener('abort', onAbort, { once: true })
    if (signal.aborted) onAbort()
  })
}
