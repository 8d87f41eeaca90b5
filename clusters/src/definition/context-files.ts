import { digestText } from '@muster/contexts/context/digest.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'

/*
 * A service's context can be a file in the definition's folder: `./worker.context`. A deployment pins it to its digest,
 * and carries the text in its encrypted bundle. A pinned reference is never read from disk.
 */

const DIGEST_CHARS = 12

/** The texts of a definition's context files, by their references. */
export type ContextFiles = ReadonlyMap<string, string>

/** Parses a reference to a context file. Undefined for any other context. */
export function parseContextFile(
  reference: string | undefined,
): { readonly path: string; readonly isPinned: boolean } | undefined {
  if (reference?.startsWith('./') !== true) return undefined
  const [path = '', digest] = reference.split('@')
  return { path, isPinned: digest !== undefined }
}

/** The reference under which a context file is deployed. */
export function pinContextFile(path: string, text: string): string {
  return `${path}@${digestText(text).slice(0, DIGEST_CHARS)}`
}

/** Pins the file references of a definition that comes from a coordinator, so that it cannot read this computer's files. */
export function withoutFileAccess(definition: ClusterDefinition): ClusterDefinition {
  const services = definition.services.map((service) => {
    const file = parseContextFile(service.context)
    return file?.isPinned === false ? { ...service, context: pinContextFile(file.path, '') } : service
  })
  return { ...definition, services }
}
