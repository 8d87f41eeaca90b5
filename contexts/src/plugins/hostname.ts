import type { InstanceFacts } from '../resources/facts.ts'
import { optionFinder } from '../sections/option-values.ts'
import type { PluginSchema } from '../sections/schema.ts'
import { problem } from '../userdata/diagnostics/problem.ts'
import { type Span, START } from '../userdata/text.ts'
import { isHostName } from './names.ts'
import { defineContextPlugin } from './plugin.ts'

const schema: PluginSchema = {
  description: 'Sets the host name. The change persists across reboots.',
  purpose: 'network',
  keys: [
    {
      key: 'hostname',
      type: 'text',
      description: 'Host name, short or fully qualified. Defaults to the name that the cloud provides.',
      example: 'node1.example.org',
    },
  ],
}

interface HostnameSettings {
  readonly name: string | undefined
  readonly span: Span
}

/** The `[hostname]` plugin. Unlike in the legacy agent, the name persists across reboots. */
export const hostnamePlugin = defineContextPlugin<HostnameSettings>({
  name: 'hostname',
  section: 'hostname',
  title: 'Host name',
  schema,
  decode(section) {
    const option = optionFinder(section, schema)('hostname')
    const name = option?.value === '' ? undefined : option?.value
    const span = option?.valueSpan ?? section?.span ?? START
    if (name !== undefined && !isHostName(name)) {
      const hint = 'Use letters, digits and dashes, with at most 63 characters between dots.'
      return {
        settings: undefined,
        diagnostics: [problem('invalid-value', span, 'This is not a valid host name', hint)],
      }
    }
    return { settings: { name, span }, diagnostics: [] }
  },
  check({ settings, facts }) {
    if (desiredName(settings, facts) !== undefined) return []
    const hint = 'Add hostname=NAME to the [hostname] section.'
    return [problem('no-hostname', settings.span, 'Neither the context nor the cloud provides a valid host name', hint)]
  },
  plan({ settings, facts }) {
    const name = desiredName(settings, facts)
    return name === undefined ? [] : [{ kind: 'hostname', name, origin: { plugin: 'hostname', span: settings.span } }]
  },
})

function desiredName(settings: HostnameSettings, facts: InstanceFacts): string | undefined {
  const given = settings.name ?? facts.metadata.localHostname
  return given !== undefined && isHostName(given) ? given : undefined
}
