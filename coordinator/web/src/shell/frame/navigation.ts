import {
  IconBuildingStore,
  IconCloud,
  IconCpu,
  IconDownload,
  IconFileText,
  IconHome,
  IconPlugConnected,
  IconSettings,
  IconTopologyStar3,
  IconUsers,
} from '@tabler/icons-react'

/** Entries of the main navigation, in order. */
export const NAVIGATION = [
  { to: '/', label: 'Dashboard', icon: IconHome },
  { to: '/contexts', label: 'Contexts', icon: IconFileText },
  { to: '/market', label: 'Market', icon: IconBuildingStore },
  { to: '/machines', label: 'Machines', icon: IconCpu },
  { to: '/clusters', label: 'Clusters', icon: IconTopologyStar3 },
  { to: '/clouds', label: 'Clouds', icon: IconCloud },
  { to: '/groups', label: 'Groups', icon: IconUsers },
  { to: '/pair', label: 'Pair a machine', icon: IconPlugConnected },
  { to: '/install', label: 'Install', icon: IconDownload },
  { to: '/settings', label: 'Settings', icon: IconSettings },
] as const
