import { Counter, Gauge, type Registry } from 'prom-client'

/** Process metrics by name. They are read only when scraped, so an idle process needs no timer. */
const NUMBERS: Readonly<Record<string, readonly [help: string, read: () => number]>> = {
  process_cpu_seconds_total: [
    'User and system CPU time',
    () => (process.cpuUsage().user + process.cpuUsage().system) / 1e6,
  ],
  process_start_time_seconds: [
    'Process start time, in seconds since the epoch',
    () => Math.round(performance.timeOrigin / 1000),
  ],
  process_resident_memory_bytes: ['Resident memory', () => process.memoryUsage.rss()],
  nodejs_heap_size_total_bytes: ['Total JavaScript heap size', () => process.memoryUsage().heapTotal],
  nodejs_heap_size_used_bytes: ['Used JavaScript heap size', () => process.memoryUsage().heapUsed],
  nodejs_external_memory_bytes: ['Memory of buffers outside the heap', () => process.memoryUsage().external],
  nodejs_eventloop_busy_seconds_total: [
    'Time the event loop was busy; a rate of 1 means that requests are queuing',
    () => performance.eventLoopUtilization().active / 1000,
  ],
}

/** Registers this process's memory, CPU time and event-loop metrics. */
export function collectProcessMetrics(registry: Registry, prefix: string): void {
  for (const [name, [help, read]] of Object.entries(NUMBERS)) {
    const common = { name: `${prefix}${name}`, help, registers: [registry] }
    if (name.endsWith('_total')) {
      new Counter({
        ...common,
        collect() {
          this.reset()
          this.inc(read())
        },
      })
    } else {
      new Gauge({
        ...common,
        collect() {
          this.set(read())
        },
      })
    }
  }
}
