/** Returns the routes that describe the node's systems, with their health and counters. */
import { systemHealth } from '../../../core/telemetry/index.ts'
import type { SystemOverview } from '../../../core/wire/index.ts'
import type { MonitorContext } from '../context.ts'
import { RequestRefusal } from '../errors.ts'
import { type MonitorRoute, pathParameter } from '../route.ts'
import type { SystemView } from '../views.ts'
import { answer, get } from './answer.ts'

export function systemRoutes(context: MonitorContext): MonitorRoute[] {
  const { systems } = context.views
  return [
    get('/systems', 'The systems of the node, and what each of them explains', () =>
      answer(context, { systems: systems.map(overviewOf) }),
    ),
    get('/systems/{name}', 'One system with all its counters', (request) => {
      const name = pathParameter(request, 'name')
      const system = systems.find((each) => each.name === name)
      if (system === undefined) {
        throw new RequestRefusal(
          404,
          `this node has no system ${JSON.stringify(name)}`,
          systems.map((each) => each.name),
        )
      }
      return answer(context, { system: overviewOf(system), snapshot: system.snapshot() })
    }),
  ]
}

function overviewOf({ explains, isEnabled, meter, name }: SystemView): SystemOverview {
  return {
    name,
    enabled: isEnabled(),
    health: meter === undefined ? null : systemHealth(meter.metrics()),
    explains: explains.map(({ kind, subject, summary }) => ({ kind, subject, summary })),
  }
}
