import { ScrollArea, SimpleGrid, Text, UnstyledButton } from '@mantine/core'

/** A template. */
interface Choice {
  readonly name: string
  readonly title?: string
  readonly summary: string
}

interface ChoicesProps<C extends Choice> {
  readonly choices: readonly C[]
  readonly onChoose: (choice: C) => void
}

/** Maximum height in pixels, about three rows. A taller list would push the editor out of view. */
const MAX_HEIGHT = 270

/** Grid of templates, each with a one-sentence summary. */
export function Choices<C extends Choice>({ choices, onChoose }: ChoicesProps<C>) {
  return (
    <ScrollArea.Autosize mah={MAX_HEIGHT} type="auto" offsetScrollbars>
      <SimpleGrid cols={{ base: 1, sm: 2, lg: 3, xl: 4 }} spacing="xs" verticalSpacing="xs">
        {choices.map((choice) => (
          <UnstyledButton key={choice.name} className="choice" onClick={() => onChoose(choice)}>
            <Text size="sm" fw={600} component="span" display="block">
              {choice.title ?? choice.name}
            </Text>
            <Text size="xs" c="dimmed" component="span" display="block" lineClamp={3}>
              {choice.summary}
            </Text>
          </UnstyledButton>
        ))}
      </SimpleGrid>
    </ScrollArea.Autosize>
  )
}
