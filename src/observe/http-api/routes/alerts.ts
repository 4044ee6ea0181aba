/** `/alerts…` lists current and past alerts, and lets operators acknowledge them. */
import {
  type Alert,
  monitoringAnswers,
  REASON_MAX,
  type SeverityBreakdown,
} from '../../../core/wire/index.ts'
import type { MonitorContext } from '../context.ts'
import { RequestRefusal } from '../errors.ts'
import type { MonitorRoute } from '../route.ts'
import { answer, get } from './answer.ts'

export function alertRoutes(context: MonitorContext): MonitorRoute[] {
  const { views } = context
  return [
    get('/alerts', 'Current alerts that have not been acknowledged', () => {
      const active = views.alerts?.active() ?? []
      return answer(context, {
        active_alerts: active,
        alert_count: active.length,
        severity_breakdown: severityBreakdown(active),
      })
    }),
    get('/alerts/history', 'The latest alerts, including resolved ones, newest last', () => {
      const history = views.alerts?.history() ?? []
      return answer(context, { alert_history: history, total_alerts: history.length })
    }),
    {
      method: 'POST',
      path: '/alerts/acknowledge',
      description: 'Acknowledge an alert and silence it while its cause persists',
      isHarmless: true,
      body: {
        type: 'object',
        required: ['alert_id'],
        properties: {
          alert_id: { type: 'string' },
          note: { type: 'string', maxLength: REASON_MAX },
        },
      },
      answer: monitoringAnswers['/alerts/acknowledge'],
      async reply({ body, by }) {
        const alertId = textMember(body, 'alert_id')
        if (alertId === undefined) throw new RequestRefusal(400, 'alert_id required')
        const note = textMember(body, 'note')
        if (note !== undefined && note.length > REASON_MAX)
          throw new RequestRefusal(400, `note can have ${REASON_MAX} characters at most`)
        if (views.alerts === undefined) throw new RequestRefusal(503, 'alerting not configured')
        if (!(await views.alerts.acknowledge(alertId, { ...by, note })))
          throw new RequestRefusal(404, 'alert not found', activeIds(views.alerts.active()))
        return answer(context, { message: `Alert ${alertId} acknowledged`, alert_id: alertId })
      },
    },
  ]
}

/** The maximum number of active alert ids to list in the error for an unknown alert. */
const ALERTS_NAMED_MAX = 50

function activeIds(alerts: readonly Alert[]): string[] {
  return alerts.slice(0, ALERTS_NAMED_MAX).map(({ alert_id }) => alert_id)
}

function textMember(body: unknown, name: string): string | undefined {
  const value =
    typeof body === 'object' && body !== null ? (body as Record<string, unknown>)[name] : undefined
  return typeof value === 'string' && value !== '' ? value : undefined
}

function severityBreakdown(alerts: readonly Alert[]): SeverityBreakdown {
  const counts = { critical: 0, error: 0, warning: 0, info: 0 }
  let emergency = 0
  for (const { severity } of alerts) {
    if (severity === 'emergency') emergency++
    else counts[severity]++
  }
  return emergency > 0 ? { ...counts, emergency } : counts
}
