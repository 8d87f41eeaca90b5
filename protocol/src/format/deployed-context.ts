/** Names the context of a cluster's machine. Only a stored context has an ID and versions; a file has neither. */
export function formatDeployedContext(context: {
  readonly id?: string
  readonly name: string
  readonly version: number
}): string {
  return context.id === undefined ? context.name : `${context.name}@${context.version}`
}
