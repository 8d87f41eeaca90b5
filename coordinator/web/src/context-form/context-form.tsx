import { Accordion, Badge, Group, Stack, Switch, Text, TextInput } from '@mantine/core'
import { setBootSetting, settingOf } from '@muster/contexts/editing/edit-boot-block.ts'
import { optionOf } from '@muster/contexts/editing/edit-option.ts'
import { isSelected, selectPlugin } from '@muster/contexts/editing/select-plugin.ts'
import type { AnyContextPlugin } from '@muster/contexts/plugins/plugin.ts'
import { BOOT_KEYS, type BootKey } from '@muster/contexts/userdata/boot/boot-keys.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import type { Diagnostic } from '@muster/contexts/userdata/diagnostics/diagnostic.ts'
import { useMemo, useState } from 'react'
import { EDITOR_PLUGINS } from '../editor/plugins.ts'
import { CHAPTERS, type Chapter, type ChapterPart, partsOf } from './chapters.ts'
import { INVALID_VALUE, OptionField } from './option-field.tsx'
import { useTextField } from './use-text-field.ts'

interface ContextFormProps {
  readonly text: string
  readonly onChange: (text: string) => void
  readonly diagnostics: readonly Diagnostic[]
}

/**
 * Form view of a context. The text remains the source of truth: each field edits only its own lines and preserves
 * comments, ordering and scripts.
 */
export function ContextForm(props: ContextFormProps) {
  const document = useMemo(() => decodeContext(props.text), [props.text])
  const countOf = (parts: readonly ChapterPart[]) =>
    parts.flatMap(({ plugin: { section }, keys }) =>
      keys.filter((key) => (optionOf(document, { section, key })?.value ?? '') !== ''),
    ).length
  return (
    <Stack>
      {document.cloudConfigs.length > 0 && (
        <Text size="sm">
          This context has a cloud-config, which you can edit in the text view. The fields below add to it.
        </Text>
      )}
      <Accordion variant="contained" multiple defaultValue={['people']} keepMounted={false}>
        {CHAPTERS.map((chapter) => {
          const parts = partsOf(chapter.purpose, EDITOR_PLUGINS)
          const count = countOf(parts) + (chapter.purpose === 'boot' ? document.bootBlock.settings.size : 0)
          return (
            <Accordion.Item key={chapter.purpose} value={chapter.purpose}>
              <Accordion.Control>
                <Group gap="xs">
                  <Text fw={600}>{chapter.title}</Text>
                  <Text size="sm" c="dimmed">
                    {chapter.subtitle}
                  </Text>
                  {count > 0 && (
                    <Badge variant="light" color="gray" tt="none">
                      {count} set
                    </Badge>
                  )}
                </Group>
              </Accordion.Control>
              <Accordion.Panel>
                <ChapterFields {...props} chapter={chapter} parts={parts} />
              </Accordion.Panel>
            </Accordion.Item>
          )
        })}
      </Accordion>
      <Text size="sm" c="dimmed">
        {document.scripts.length > 0 ? 'This context’s script' : 'Scripts'}, parameters, health checks, usage and
        comments can be edited in the text view.
      </Text>
    </Stack>
  )
}

interface ChapterFieldsProps extends ContextFormProps {
  readonly chapter: Chapter
  readonly parts: readonly ChapterPart[]
}

function ChapterFields({ chapter, parts, ...form }: ChapterFieldsProps) {
  return (
    <Stack gap="lg">
      {parts.map((part) => (
        <Part key={part.plugin.name} {...form} {...part} />
      ))}
      {chapter.purpose === 'boot' &&
        BOOT_KEYS.map((boot) => (
          <BootField
            key={boot.key}
            boot={boot}
            text={form.text}
            value={settingOf(form.text, boot.key)}
            onChange={form.onChange}
          />
        ))}
    </Stack>
  )
}

/** Plugins that are part of every image and have no on/off switch. */
const ALWAYS: readonly string[] = ['cernvm']

function Part({ text, onChange, diagnostics, plugin, keys }: ContextFormProps & ChapterPart) {
  const isOn = isSelected(text, plugin.name)
  const hasSwitch = !ALWAYS.includes(plugin.name)
  const shown = keys.filter(
    (key) => key.ignored === undefined || optionOf(decodeContext(text), { section: plugin.section, key }) !== undefined,
  )
  return (
    <Stack component="section" aria-label={plugin.title}>
      {hasSwitch && <PluginSwitch plugin={plugin} isOn={isOn} text={text} onChange={onChange} />}
      {(isOn || !hasSwitch) &&
        shown.map((schema) => (
          <OptionField
            key={schema.key}
            text={text}
            plugin={plugin}
            schema={schema}
            diagnostics={diagnostics}
            onChange={onChange}
          />
        ))}
    </Stack>
  )
}

interface PluginSwitchProps {
  readonly plugin: AnyContextPlugin
  readonly isOn: boolean
  readonly text: string
  readonly onChange: (text: string) => void
}

function PluginSwitch({ plugin, isOn, text, onChange }: PluginSwitchProps) {
  return (
    <Switch
      label={plugin.title}
      description={plugin.schema.description}
      checked={isOn}
      onChange={(event) => onChange(selectPlugin(text, plugin.name, event.currentTarget.checked) ?? text)}
    />
  )
}

interface BootFieldProps {
  readonly boot: BootKey
  readonly text: string
  readonly value: string | undefined
  readonly onChange: (text: string) => void
}

/** Field for one boot loader setting. */
function BootField({ boot, text, value, onChange }: BootFieldProps) {
  const [isInvalid, setInvalid] = useState(false)
  const typed = useTextField(value ?? '', (input) => {
    const edited = setBootSetting(text, boot.key, input.trim() === '' ? undefined : input.trim())
    setInvalid(edited === undefined)
    if (edited !== undefined) onChange(edited)
  })
  return (
    <TextInput
      label={boot.key}
      description={boot.description}
      placeholder={boot.values}
      error={isInvalid ? INVALID_VALUE : undefined}
      {...typed}
    />
  )
}
