import { Badge, Code, Collapse, Group, UnstyledButton } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import type { Undo } from '@muster/contexts/resources/resource.ts'
import type { PlanItem } from './plan-groups.ts'

const UNDO_LOOK: Readonly<Record<Undo, { readonly text: string; readonly color: string } | undefined>> = {
  exact: undefined,
  'best-effort': { text: 'undo may be incomplete', color: 'gray' },
  none: { text: 'cannot be undone', color: 'orange' },
}

interface PlanItemLineProps {
  readonly item: PlanItem
  /** Goes to the line of the context that asks for it. */
  readonly onLine?: ((line: number) => void) | undefined
}

/** One line of a plan, how well it can be undone, and the text of the program that it runs. */
export function PlanItemLine({ item, onLine }: PlanItemLineProps) {
  const [isOpen, program] = useDisclosure(false)
  const { line } = item
  const undo = UNDO_LOOK[item.undo]
  return (
    <>
      <Group gap="xs">
        <Code className="breakable plan-line">{item.text}</Code>
        {undo !== undefined && (
          <Badge size="sm" color={undo.color} variant="light" tt="none">
            {undo.text}
          </Badge>
        )}
        {item.program !== undefined && (
          <UnstyledButton className="text-button" onClick={program.toggle} aria-expanded={isOpen}>
            {isOpen ? 'Hide source' : 'Show source'}
          </UnstyledButton>
        )}
        {line !== undefined && onLine !== undefined && (
          <UnstyledButton className="text-button" onClick={() => onLine(line)} aria-label={`Go to line ${line}`}>
            line {line}
          </UnstyledButton>
        )}
      </Group>
      {item.program !== undefined && (
        <Collapse expanded={isOpen}>
          <Code block mt={6} className="breakable program-text" aria-label="Source">
            {item.program}
          </Code>
        </Collapse>
      )}
    </>
  )
}
