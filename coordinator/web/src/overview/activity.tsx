import { Group, Text } from '@mantine/core'
import { countActivities } from '@muster/clusters/overview/format-overview.ts'
import type { CloudOverview, MachineActivity } from '@muster/protocol/wire/clusters/overview.ts'
import './overview.css'

/** Shows an activity's symbol and name, after a number if there is one. */
export function ActivityLabel({ activity, count }: { readonly activity: MachineActivity; readonly count?: number }) {
  return (
    <Group gap={6} wrap="nowrap">
      <span className="tile" data-activity={activity} aria-hidden />
      <Text span size="sm" className="nowrap">
        {count} {activity}
      </Text>
    </Group>
  )
}

/** Shows the number of machines with each activity. It is also the legend of the tiles. */
export function ActivityCounts({ machines }: Pick<CloudOverview, 'machines'>) {
  return (
    <Group gap="sm" style={{ rowGap: 2 }}>
      {countActivities(machines).map(([activity, count]) => (
        <ActivityLabel key={activity} activity={activity} count={count} />
      ))}
    </Group>
  )
}
