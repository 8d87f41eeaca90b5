import { ThemeIcon } from '@mantine/core'
import type { Appearance, Category, EntryIcon } from '@muster/protocol/wire/contexts/market.ts'
import {
  type Icon,
  IconAtom,
  IconBox,
  IconChartHistogram,
  IconCpu2,
  IconDatabase,
  IconDeviceDesktop,
  IconDna2,
  IconFlask,
  IconKey,
  IconNotebook,
  IconPackage,
  IconSchool,
  IconServer,
  IconStack2,
  IconTelescope,
  IconTerminal2,
  IconTopologyStar3,
  IconUsersGroup,
} from '@tabler/icons-react'

/** The label of each category, and the color of its entries' icons. */
export const CATEGORIES: Readonly<Record<Category, { readonly label: string; readonly color: string }>> = {
  batch: { label: 'Batch computing', color: 'indigo' },
  notebooks: { label: 'Notebooks', color: 'orange' },
  desktops: { label: 'Desktops', color: 'grape' },
  software: { label: 'Software', color: 'teal' },
  servers: { label: 'Servers', color: 'cyan' },
  teaching: { label: 'Teaching', color: 'pink' },
  other: { label: 'Other', color: 'gray' },
}

const ICONS: Readonly<Record<EntryIcon, Icon>> = {
  atom: IconAtom,
  school: IconSchool,
  chart: IconChartHistogram,
  cluster: IconTopologyStar3,
  container: IconBox,
  cpu: IconCpu2,
  database: IconDatabase,
  desktop: IconDeviceDesktop,
  dna: IconDna2,
  flask: IconFlask,
  key: IconKey,
  notebook: IconNotebook,
  package: IconPackage,
  queue: IconStack2,
  server: IconServer,
  telescope: IconTelescope,
  terminal: IconTerminal2,
  users: IconUsersGroup,
}

interface ListingIconProps extends Omit<Appearance, 'title'> {
  /** In pixels. @default 44 */
  readonly size?: number
}

/** A listing's icon in the color of its category. It is decorative. */
export function ListingIcon({ icon, category, size = 44 }: ListingIconProps) {
  const Shape = ICONS[icon]
  return (
    <ThemeIcon variant="light" color={CATEGORIES[category].color} size={size} radius="md" aria-hidden>
      <Shape size="62%" stroke={1.6} />
    </ThemeIcon>
  )
}
