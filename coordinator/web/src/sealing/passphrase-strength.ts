/**
 * Minimum passphrase length. It duplicates `MIN_PASSPHRASE_CHARS` in `contexts`, because importing that module would
 * pull in the age library.
 */
export const MIN_PASSPHRASE_CHARS = 10

/** A passphrase's estimated resistance to offline guessing. */
export interface Strength {
  readonly level: 0 | 1 | 2 | 3
  readonly message: string
}

/**
 * Roughly estimates strength from length and variety, discounting repeated and sequential characters. It does not check
 * dictionaries.
 */
export function estimateStrength(passphrase: string): Strength {
  if (passphrase.length < MIN_PASSPHRASE_CHARS) {
    return { level: 0, message: `Too short: use at least ${MIN_PASSPHRASE_CHARS} characters.` }
  }
  const bits = surprisingCharacters(passphrase) * Math.log2(alphabetSize(passphrase))
  if (bits < 45) return { level: 1, message: 'Weak: someone who gets the sealed text could guess it.' }
  if (bits < 70) return { level: 2, message: 'Fair. Add a few more unrelated words to make it stronger.' }
  return { level: 3, message: 'Good, unless it is a quotation or used elsewhere.' }
}

function surprisingCharacters(text: string): number {
  let count = 0
  for (let index = 0; index < text.length; index += 1) {
    const step = Math.abs(text.charCodeAt(index) - text.charCodeAt(index - 1))
    const isRepeated = index > 2 && text.slice(0, index).includes(text.slice(index - 2, index + 1))
    if (index === 0 || (step > 1 && !isRepeated)) count += 1
    else count += 0.25
  }
  return count
}

/** Estimates the effective alphabet size. The values are low because letters in words are far from random. */
function alphabetSize(text: string): number {
  const lower = /[a-z]/.test(text) ? 12 : 0
  const upper = /[A-Z]/.test(text) ? 12 : 0
  const digits = /\d/.test(text) ? 8 : 0
  const others = /[^a-zA-Z0-9]/.test(text) ? 8 : 0
  return Math.max(2, lower + upper + digits + others)
}
