/** What is wrong with a wished name of a context or machine, or nothing (`DisplayName` of the wire). */
export function nameProblem(name: string): string | undefined {
  const text = name.trim()
  if (text === '') return 'Enter a name.'
  if (text.length > 100) return 'Name must be at most 100 characters long.'
  if (/[@/]/.test(text)) return 'Names cannot contain “/” or “@”.'
  if (/\p{Cc}/u.test(text)) return 'Names cannot contain control characters.'
  return undefined
}
