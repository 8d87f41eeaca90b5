/**
 * Validates a username and returns an error message, if any. This only gives early feedback. The coordinator enforces
 * the rules.
 */
export function loginProblem(login: string): string | undefined {
  if (login.length < 2 || login.length > 40) return 'Username must be 2 to 40 characters long.'
  if (!/^[a-z]/.test(login)) return 'Username must start with a letter.'
  if (!/^[a-z0-9._-]+$/.test(login)) return 'Use only lowercase letters, digits, dots, dashes and underscores.'
  return undefined
}

/** Validates a new password and returns an error message, if any. */
export function passwordProblem(password: string): string | undefined {
  if (password.length < 10) return 'Use at least 10 characters.'
  if (password.length > 200) return 'Password must be at most 200 characters long.'
  return undefined
}
