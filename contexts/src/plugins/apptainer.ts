import type { Resource } from '../resources/resource.ts'
import type { TextEdit } from '../resources/text-edit.ts'
import { optionFinder, parseBoolean, splitEntries } from '../sections/option-values.ts'
import type { PluginSchema } from '../sections/schema.ts'
import { createProblemList } from '../userdata/problem.ts'
import { isSafePath } from './names.ts'
import { defineContextPlugin } from './plugin.ts'

const CONFIG = '/etc/apptainer/apptainer.conf'
const DEFAULT_BIND = '/cvmfs'

const schema: PluginSchema = {
  description:
    'Configures Apptainer, which runs containers without root. It has to be installed; without this section its containers see `/cvmfs`.',
  purpose: 'software',
  keys: [
    {
      key: 'bind',
      type: 'list',
      default: DEFAULT_BIND,
      description:
        'Folders that every container sees besides the home and `/tmp`: PATH, or PATH:PATH-INSIDE. Those that the machine lacks are left out with a warning when a container starts.',
      example: '/cvmfs,/data:/mnt/data',
    },
    {
      key: 'mount_home',
      type: 'boolean',
      default: 'on',
      description: 'Whether containers see the home of the person who starts them.',
      example: 'off',
    },
    {
      key: 'user_binds',
      type: 'boolean',
      default: 'on',
      description: 'Whether people may show their containers other folders with `--bind`.',
      example: 'off',
    },
    {
      key: 'setuid',
      type: 'boolean',
      description:
        'Whether Apptainer may use its setuid program, if it was installed. Off, it relies on user namespaces alone.',
      example: 'off',
    },
  ],
}

/** Options that are yes or no in the configuration, and their names there. */
const SWITCHES = [
  ['mount_home', 'mount home'],
  ['user_binds', 'user bind control'],
  ['setuid', 'allow setuid'],
] as const

interface ApptainerSettings {
  readonly binds: readonly string[]
  /** By the names of the configuration; those that were not given stay as they are. */
  readonly switches: readonly (readonly [name: string, isOn: boolean])[]
}

/** `[apptainer]`; also without a section, with its defaults. */
export const apptainerPlugin = defineContextPlugin<ApptainerSettings>({
  name: 'apptainer',
  section: 'apptainer',
  title: 'Apptainer containers',
  schema,
  decode(section) {
    const find = optionFinder(section, schema)
    const problems = createProblemList()
    const binds = splitEntries(find('bind'), 'list')
    for (const { text, span } of binds) {
      const paths = text.split(':')
      if (paths.length <= 2 && paths.every(isSafePath)) continue
      problems.add('invalid-value', span, 'This is not an absolute path', 'Write PATH, or PATH:PATH-INSIDE.')
    }
    const switches = SWITCHES.flatMap(([key, name]) => {
      const isOn = parseBoolean(find(key)?.value ?? '')
      return isOn === undefined ? [] : [[name, isOn] as const]
    })
    const given = find('bind') === undefined ? [DEFAULT_BIND] : binds.map(({ text }) => text)
    return { settings: { binds: [...new Set(given)], switches }, diagnostics: problems.all() }
  },
  plan: ({ settings }) => planApptainer(settings),
})

function planApptainer({ binds, switches }: ApptainerSettings): readonly Resource[] {
  const edits: readonly TextEdit[] = [
    ...switches.map(([key, isOn]) => ({ edit: 'set', key, value: isOn ? 'yes' : 'no', separator: ' = ' }) as const),
    // The file has a line for each folder, among them those that came with it.
    ...binds.map((path) => ({ edit: 'line', line: `bind path = ${path}` }) as const),
  ]
  if (edits.length === 0) return []
  // With its few lines alone, it would keep a later installation from bringing its own.
  return [{ kind: 'edit', path: CONFIG, edits, whenMissing: 'tell', mode: 0o644, origin: { plugin: 'apptainer' } }]
}
