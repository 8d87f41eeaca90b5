import { findPlaceholders, PARAMETER_PREFIX } from './placeholder-forms.ts'

/** Returns the distinct parameter names used in an option's value. */
export function parametersIn(text: string): readonly string[] {
  const names = findPlaceholders(text).flatMap(({ name }) => nameIn(name) ?? [])
  return [...new Set(names)]
}

/** Replaces parameter placeholders in a text. @param valueFor - return undefined to leave one unchanged */
export function replaceParameters(text: string, valueFor: (name: string) => string | undefined): string {
  let replaced = ''
  let end = 0
  for (const found of findPlaceholders(text)) {
    const name = nameIn(found.name)
    const value = name === undefined ? undefined : valueFor(name)
    if (value === undefined) continue
    replaced += text.slice(end, found.at) + value
    end = found.at + found.text.length
  }
  return replaced + text.slice(end)
}

function nameIn(placeholder: string | undefined): string | undefined {
  return placeholder?.startsWith(PARAMETER_PREFIX) === true ? placeholder.slice(PARAMETER_PREFIX.length) : undefined
}
