import { ActionIcon, type MantineColorScheme, useMantineColorScheme } from '@mantine/core'
import { IconDeviceDesktop, IconMoon, IconSun } from '@tabler/icons-react'

const NEXT: Readonly<Record<MantineColorScheme, MantineColorScheme>> = { auto: 'light', light: 'dark', dark: 'auto' }
const NAME: Readonly<Record<MantineColorScheme, string>> = { auto: 'system', light: 'light', dark: 'dark' }
const ICON = { auto: IconDeviceDesktop, light: IconSun, dark: IconMoon } as const

/** Cycles through the color schemes: system (default), light and dark. The choice is stored in this browser. */
export function ColorSchemeButton() {
  const { colorScheme, setColorScheme } = useMantineColorScheme()
  const Icon = ICON[colorScheme]
  const next = NEXT[colorScheme]
  const label = `Theme: ${NAME[colorScheme]}. Switch to ${NAME[next]}`
  return (
    <ActionIcon
      variant="subtle"
      color="gray"
      size="lg"
      aria-label={label}
      title={label}
      onClick={() => setColorScheme(next)}
    >
      <Icon size={20} />
    </ActionIcon>
  )
}
