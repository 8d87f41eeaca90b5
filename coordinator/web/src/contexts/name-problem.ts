/** Validates a context or machine name against the `DisplayName` wire type, and returns an error message, if any. */
export function nameProblem(name: string): string | undefined {
  const text = name.trim()
  if (text === '') return 'Enter a name.'
  if (text.length > 100) return 'Name must be at most 100 characters long.'
  if (/[@/]/.test(text)) return 'Names cannot contain “/” or “@”.'
  if (/\p{Cc}/u.test(text)) return 'Names cannot contain control characters.'
  return undefined
}
