import { findPlaceholders, PARAMETER_PREFIX } from './placeholder-forms.ts'

/** Names of the parameters in the value of an option, each once. */
export function parametersIn(text: string): readonly string[] {
  const names = findPlaceholders(text).flatMap(({ name }) => nameIn(name) ?? [])
  return [...new Set(names)]
}

/** The text with other words for its parameters. @param wordFor - undefined leaves one as it is */
export function replaceParameters(text: string, wordFor: (name: string) => string | undefined): string {
  let replaced = ''
  let end = 0
  for (const found of findPlaceholders(text)) {
    const name = nameIn(found.name)
    const value = name === undefined ? undefined : wordFor(name)
    if (value === undefined) continue
    replaced += text.slice(end, found.at) + value
    end = found.at + found.text.length
  }
  return replaced + text.slice(end)
}

function nameIn(placeholder: string | undefined): string | undefined {
  return placeholder?.startsWith(PARAMETER_PREFIX) === true ? placeholder.slice(PARAMETER_PREFIX.length) : undefined
}
