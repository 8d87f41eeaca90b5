import type { ClusterService } from '@muster/protocol/wire/clusters.ts'
import type { ClusterProblem } from './problems.ts'

const SYSTEM_FOLDER =
  /^\/((bin|boot|dev|etc|home|lib|lib64|opt|proc|root|run|sbin|srv|sys|tmp|usr|var)|var\/(lib|spool|lib\/muster))$/

/** A folder inside another one would be restored twice, and those of the system belong to the image. */
export function keepProblems(
  { keep = [], context }: ClusterService,
  path: ClusterProblem['path'],
): readonly ClusterProblem[] {
  if (keep.length > 0 && context === undefined) {
    const hint = 'The folders are restored before the context is applied.'
    return [{ path: [...path, 'keep'], isKey: true, message: 'Only a service with a context can keep folders', hint }]
  }
  return keep.flatMap((folder, index): ClusterProblem[] => {
    const place = [...path, 'keep', index]
    if (SYSTEM_FOLDER.test(folder)) {
      const hint = 'Name the folder in which the service has its data.'
      return [{ path: place, message: `${folder} is a folder of the system`, hint }]
    }
    const other = keep.find((one, at) => at !== index && (one === folder ? at < index : folder.startsWith(`${one}/`)))
    return other === undefined ? [] : [{ path: place, message: `${folder} is kept with ${other} already` }]
  })
}
