import { Button, FileButton, Group, Paper, Stack, Text } from '@mantine/core'
import type { ReadyContext } from '@muster/contexts/context/ready-context.ts'
import { importAbstract } from '@muster/contexts/parameters/import-abstract.ts'
import { MAX_CONTEXT_BYTES } from '@muster/contexts/userdata/document.ts'
import { readTransport } from '@muster/contexts/userdata/encoding/transport.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { IconTemplate, IconUpload } from '@tabler/icons-react'
import { useState } from 'react'
import { Choices } from '../../shell/choices.tsx'
import { READY_CONTEXTS } from './ready-contexts.ts'

const ABSTRACT = 'Imported a CernVM Online abstract context. Its form fields are now parameters.'

interface StartFromProps {
  /** @param notes - conversion notes, if the file was in a legacy format */
  readonly onText: (text: string, notes: readonly string[]) => void
  readonly onReady: (context: ReadyContext) => void
}

/** Lets the user start from a built-in template or a local file. */
export function StartFrom({ onText, onReady }: StartFromProps) {
  const [problem, setProblem] = useState<string>()
  // Collapsed at first, so that the editor is in view on a laptop.
  const [showsTemplates, setShowsTemplates] = useState(false)
  const read = async (file: File) => {
    if (file.size > MAX_CONTEXT_BYTES) {
      setProblem(`${file.name} is too large for a context (at most 1 MiB).`)
      return
    }
    try {
      // The editor would keep each CR as a hidden character, and add lines without one.
      const text = (await readTransport(await file.bytes())).text.replaceAll('\r\n', '\n')
      setProblem(undefined)
      const imported = importAbstract(text)
      onText(imported?.text ?? text, imported === undefined ? [] : [ABSTRACT, ...imported.notes])
    } catch (error) {
      setProblem(error instanceof CodedError ? `${error.message}. ${error.hint}` : `${file.name} cannot be read.`)
    }
  }
  return (
    <Paper withBorder p="md" component="section" aria-label="Starting points">
      <Stack gap="xs">
        <Group gap="xs">
          <Text size="sm" fw={600}>
            Type or paste below, or start from
          </Text>
          <FileButton onChange={(file) => file !== null && void read(file)}>
            {(props) => (
              <Button {...props} size="xs" variant="default" leftSection={<IconUpload size={14} />}>
                A file…
              </Button>
            )}
          </FileButton>
          <Button
            size="xs"
            variant="default"
            leftSection={<IconTemplate size={14} />}
            aria-expanded={showsTemplates}
            onClick={() => setShowsTemplates(!showsTemplates)}
          >
            A template…
          </Button>
        </Group>
        {showsTemplates && <Choices choices={READY_CONTEXTS} onChoose={onReady} />}
      </Stack>
      {problem !== undefined && (
        <Text c="red" size="sm" mt="xs" role="alert">
          {problem}
        </Text>
      )}
    </Paper>
  )
}
