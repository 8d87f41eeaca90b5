/** Settings that an install may write into `agent.conf`, by key. */
export type Settings = Readonly<Record<string, string>>

/** The result of merging settings into the config file. */
export interface MergedSettings {
  /** Text to append. Empty if nothing is missing. */
  readonly added: string
  /** Keys that already have a different value, which is kept. */
  readonly kept: readonly string[]
}

/** Returns the settings missing from a config file as lines to append. Existing settings are never replaced. */
export function missingSettings(text: string, settings: Settings): MergedSettings {
  const lines: string[] = []
  const kept: string[] = []
  for (const [key, value] of Object.entries(settings)) {
    const present = settingIn(text, key)
    if (present === undefined) lines.push(`${key} = ${value}\n`)
    else if (present !== value) kept.push(key)
  }
  const gap = lines.length > 0 && text !== '' && !text.endsWith('\n') ? '\n' : ''
  return { added: `${gap}${lines.join('')}`, kept }
}

/** Returns a key's value in a config file, or undefined if it is not set. */
export function settingIn(text: string, key: string): string | undefined {
  const found = text.match(new RegExp(`^[ \\t]*${key}[ \\t]*=(.*)$`, 'm'))
  return found?.[1]?.trim()
}
