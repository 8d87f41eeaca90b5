import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { PendingConsoleRequest } from '@muster/protocol/wire/clusters/consoles.ts'
import { aborted } from '@muster/runtime/async/aborted.ts'
import { createTaskGroup, type TaskGroup } from '@muster/runtime/async/task-group.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'

/** Handles console requests in the background, without blocking the coordinator sync. */
export interface ConsoleRequests {
  readonly service: Service
  /**
   * Starts handling the requests that are not already in flight. The coordinator redelivers each request until it gets
   * a response.
   */
  apply(consoleRequests: readonly PendingConsoleRequest[]): void
}

/** Dependencies of `createConsoleRequests`. */
export interface ConsoleRequestsDeps {
  readonly log: Log
  /** Returns a client authenticated as this agent. */
  api(): Pick<ApiClient['clouds'], 'sendConsoleResponse'>
  /** @returns the sealed response, or undefined if the request is malformed */
  handle(request: string, signal: AbortSignal): Promise<string | undefined>
}

/** Creates the service for console requests that the coordinator relays. */
export function createConsoleRequests({ log, api, handle }: ConsoleRequestsDeps): ConsoleRequests {
  const inFlight = new Set<string>()
  let tasks: TaskGroup | undefined

  const reply = async ({ id, request }: PendingConsoleRequest, signal: AbortSignal) => {
    try {
      const sealed = await handle(request, signal)
      if (sealed === undefined) log.warn({ id }, 'received a malformed console request from the coordinator')
      else await api().sendConsoleResponse(id, { response: sealed }, { signal })
    } catch (error) {
      signal.throwIfAborted()
      if (!(error instanceof ApiError)) throw error
      log.warn({ id, error }, 'failed to send a console response to the coordinator')
    } finally {
      inFlight.delete(id)
    }
  }

  return {
    apply(consoleRequests) {
      for (const request of consoleRequests) {
        if (tasks === undefined || inFlight.has(request.id)) continue
        inFlight.add(request.id)
        tasks.start((signal) => reply(request, signal))
      }
    },
    service: {
      name: 'console requests',
      async run({ signal, ready }) {
        const group = createTaskGroup(signal)
        tasks = group
        ready()
        await Promise.race([aborted(signal), group.failure])
        await group.settled()
      },
    },
  }
}
