/** Returns an ID's suffix, which is short enough to type and unique enough within one list. */
export function shortId(id: string): string {
  return id.slice(-8)
}

/** Whether the user's input matches the full ID or its short form. */
export function matchesId(id: string, reference: string): boolean {
  return id === reference || shortId(id) === reference.toLowerCase()
}
