import { SELECTION_SCHEMA, selectPlugins } from '../plan/select-plugins.ts'
import { findKey } from '../sections/schema.ts'
import { decodeContext } from '../userdata/decode.ts'
import { SELECTION_SECTION } from '../userdata/known-sections.ts'
import { entriesOf, setEntry } from './edit-entry.ts'
import { optionOf, setOption } from './edit-option.ts'

/** Whether a plugin reads its section of this text. */
export function isSelected(text: string, plugin: string): boolean {
  return selectPlugins(decodeContext(text).ini.sections.get(SELECTION_SECTION)).names.includes(plugin)
}

/**
 * The text with a plugin selected, or not any more; as it is when that is so already.
 *
 * @returns undefined when the text cannot take it
 */
export function selectPlugin(text: string, plugin: string, isWanted = true): string | undefined {
  if (isSelected(text, plugin) === isWanted) return text
  const without = setName(text, isWanted ? 'disabled_plugins' : 'plugins', plugin, false)
  if (without === undefined || isSelected(without, plugin) === isWanted) return without
  return setName(without, isWanted ? 'plugins' : 'disabled_plugins', plugin, true)
}

function setName(text: string, name: 'plugins' | 'disabled_plugins', plugin: string, isWanted: boolean) {
  const key = findKey(name, SELECTION_SCHEMA) ?? { key: name }
  const place = { section: SELECTION_SECTION, key }
  const value = optionOf(decodeContext(text), place)?.value ?? ''
  const names = entriesOf(value, 'list')
  const index = names.findIndex((one) => one.toLowerCase() === plugin)
  if (isWanted === (index !== -1)) return text
  // Old agents knew no commas here.
  const wish = isWanted ? { index: names.length, entry: plugin, separator: ' ' } : { index, entry: undefined }
  const edited = setEntry(value, 'list', wish)
  return edited === undefined ? undefined : setOption(text, place, edited === '' ? undefined : edited)
}
