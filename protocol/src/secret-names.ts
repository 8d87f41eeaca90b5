/** Part of a regular expression for the end of a name that stands for a secret. Match it without regard to case. */
export const SECRET_NAME =
  '(?:pass(?:word|wd|phrase)|secret|token|(?:api|access|secret|private|activation|validation)[_-]?key(?:_base)?)'

/** The same for any hint of a secret in the name of a variable, an option or a field. */
export const SECRET_NAME_HINT = String.raw`${SECRET_NAME}|pass|[_-]pwd?|authorization|_auth\b|cookie|(?:[_-]|shared)key`

const DOUBTFUL_NAME = new RegExp(`${SECRET_NAME_HINT}|credential|key|(^|_)(pin|t?otp|pw)($|_)`, 'i')

/** Whether a name may stand for a secret. Any doubt counts, so use it to hide a value, and not to refuse one. */
export function mayBeSecretName(name: string): boolean {
  return DOUBTFUL_NAME.test(name)
}
