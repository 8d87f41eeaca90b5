import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { renderEnvironment } from '@muster/mesh/directory/render-environment.ts'
import type { Mesh } from '@muster/mesh/mesh.ts'
import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { prepareRuntimeDirectory } from '@muster/runtime/control/control-socket.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { writeRuntimeFile } from './runtime-directory.ts'
import {
  decodeServicesDocument,
  encodeServicesDocument,
  nextServicesDocument,
  type ServicesDocument,
} from './services-document.ts'

/** File with all instances of all services, for programs that choose among them. */
const SERVICES_JSON = 'services.json'
/** File with the best address of each service, as environment variables. */
const SERVICES_ENV = 'services.env'
const ENV_HEAD = '# Written by muster-agent: the best instance of each service. All of them are in services.json.\n'
/** Minimum time between writes. It batches the many changes that a joining member sees. */
const MIN_INTERVAL_MS = 250
/** Delay after a failed write, for example on a full disk. */
const RETRY_MS = 10_000
/** Maximum size of an existing file to read back. */
const MAX_FILE_BYTES = 4 * 1024 * 1024

/** Dependencies of `createServiceFiles`. */
export interface ServiceFilesDeps {
  readonly mesh: Mesh
  readonly runtimeDirectory: string
  readonly clock: Clock
  readonly log: Log
}

/**
 * Keeps `services.json` and `services.env` in sync with the service directory. Each is replaced atomically and only
 * when its content changes, so programs can restart on every change. The files remain after the agent stops, with the
 * JSON marked as stale.
 */
export function createServiceFiles(parts: ServiceFilesDeps): Service {
  const { mesh, clock } = parts
  return {
    name: 'directory-files',
    async run({ signal, ready }) {
      const notifier = createNotifier()
      let hasChanged = true
      const stop = mesh.onChange(() => {
        hasChanged = true
        notifier.notify()
      })
      const writer = createWriter(parts)
      try {
        ready()
        while (!signal.aborted) {
          if (!hasChanged) await notifier.next(signal)
          hasChanged = false
          const isWritten = writer.write(mesh.phase().phase === 'member')
          if (!isWritten) hasChanged = true
          await clock.sleep(isWritten ? MIN_INTERVAL_MS : RETRY_MS, signal)
        }
      } finally {
        stop()
        writer.write(false)
      }
    },
  }
}

function createWriter({ mesh, runtimeDirectory, clock, log }: ServiceFilesDeps) {
  const jsonPath = join(runtimeDirectory, SERVICES_JSON)
  const envPath = join(runtimeDirectory, SERVICES_ENV)
  let document: ServicesDocument | undefined
  let environment: string | undefined
  let isLoaded = false
  let hasKnownAny = false
  let isFailing = false

  function load(): void {
    prepareRuntimeDirectory(runtimeDirectory)
    document = decodeServicesDocument(readSmall(jsonPath) ?? '')
    environment = readSmall(envPath)
    isLoaded = true
  }

  function writeChanges(follows: boolean): void {
    if (!isLoaded) load()
    const services = mesh.services().map((service) => ({ service, endpoints: mesh.resolve(service) }))
    hasKnownAny ||= services.length > 0
    const seen = { cluster: mesh.cluster, services, isFollowing: follows, hasKnownAny }
    const isKept = !(follows && hasKnownAny) && document?.cluster === mesh.cluster
    const next = nextServicesDocument(document, seen, clock.now())
    const text = `${ENV_HEAD}${renderEnvironment(services)}`
    // Known services stay, as in the document.
    if (text !== environment && !(isKept && environment !== undefined)) {
      writeRuntimeFile(envPath, text)
      environment = text
    }
    if (next !== document) {
      writeRuntimeFile(jsonPath, encodeServicesDocument(next))
      document = next
    }
  }

  return {
    /** @returns whether the files are up to date */
    write(follows: boolean): boolean {
      try {
        writeChanges(follows)
        if (isFailing) log.info({}, 'writing the service files works again')
        isFailing = false
        return true
      } catch (error) {
        if (!isFailing)
          log.warn(
            { error, code: systemCode(error) },
            `cannot write the service files in ${runtimeDirectory}; retrying`,
          )
        isFailing = true
        return false
      }
    },
  }
}

function readSmall(path: string): string | undefined {
  try {
    return statSync(path).size > MAX_FILE_BYTES ? undefined : readFileSync(path, 'utf8')
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return undefined
    throw error
  }
}
