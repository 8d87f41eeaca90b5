import { JOIN_SCHEMA } from '../join/join-schema.ts'
import { decodeJoinSection, JOIN_FILE, JOIN_SECTION, type JoinSettings, renderJoinText } from '../join/join-section.ts'
import { defineContextPlugin } from './plugin.ts'

/**
 * The `[muster]` plugin: writes the settings with which the agent joins its cluster. Does nothing without the section.
 */
export const musterPlugin = defineContextPlugin<JoinSettings>({
  name: 'muster',
  section: JOIN_SECTION,
  title: 'Cluster membership',
  schema: JOIN_SCHEMA,
  decode: (section) => (section === undefined ? { settings: undefined, diagnostics: [] } : decodeJoinSection(section)),
  plan: ({ settings }) => [
    {
      kind: 'file',
      path: JOIN_FILE,
      content: renderJoinText(settings),
      effect: `joins the cluster ${settings.cluster}, whose owner can then run commands here as root`,
      mode: 0o600,
      owner: {},
      origin: { plugin: 'muster' },
    },
  ],
})
