import { Group } from '@mantine/core'
import type { ReactNode } from 'react'

interface ActionBarProps {
  /** An error or warning shown above the buttons. */
  readonly notice?: ReactNode
  readonly children: ReactNode
}

/** Sticky bar that keeps a long page's main buttons visible at the bottom of the window. */
export function ActionBar({ notice, children }: ActionBarProps) {
  return (
    <div className="action-bar">
      {notice}
      <Group justify="flex-end" gap="xs">
        {children}
      </Group>
    </div>
  )
}
