/** Incidents in which jobs are accepted and never done, although nothing throws. */
import { work } from '../harness/parts.ts'
import { allOf, continues, stopped } from '../harness/provocation.ts'
import type { Incident } from '../harness/scenario.ts'
import { ALERTS, afterProvider, application, askProvider, provider, users } from './application.ts'

/** These words say that handlers do not end. A backlog alone would suggest adding consumers. */
const HANGS =
  /\bhangs?\b|hanging|\bhung\b|stuck|stall|deadlock|unanswered|no (answer|response|progress)|(acknowledg|finish|complet|answer)\w* (none|nothing|no)\b|(not|never|without|none).{0,20}(acknowledg|finish|complet|answer|\bend)|(in flight|running|held) for/i

/** An API never answers some requests. They have no timeout, and take one worker after another. */
export const REQUESTS_NEVER_END: Incident = {
  name: 'requests-never-end',
  file: import.meta.url,
  source: 'https://github.com/engram-app/Engram/issues/1496',
  ...application(async (node, role) => {
    await node.declareQueue('embeddings')
    node.consume(
      'embeddings',
      async () => {
        await askProvider(role, '/vectors')
        role.record('indexed')
      },
      { concurrency: 3 },
    )
    node.register('save-note', async (no: number) => (await node.submit('embeddings', no)).id)
  }),
  programs: {
    model: provider((response, role) => {
      if (!role.isFaulty() || Math.random() > 0.15) response.end('[]')
    }),
    web: afterProvider(users({ 'save-note': 6 })),
  },
  provoked: allOf(stopped('indexed'), continues('save-note')),
  truth: {
    headline: [/embeddings|127\.0\.0\.1/],
    details: ['embeddings', HANGS],
    symptoms: [/embeddings|save-note|127\.0\.0\.1/, ...ALERTS],
  },
}

/** Jobs await a child in their own queue. After one burst, parents occupy every worker for good. */
export const PARENTS_STARVE_CHILDREN: Incident = {
  name: 'parents-starve-children',
  file: import.meta.url,
  source: 'https://github.com/agenda/agenda/issues/150',
  ...application(async (node, role) => {
    await node.declareQueue('exports')
    node.consume<string>(
      'exports',
      async ({ payload }) => {
        await work(20)
        if (payload === 'sheet') return
        await (await node.submit('exports', 'sheet')).result()
        role.record('exported')
      },
      { concurrency: 8 },
    )
    const submitWorkbook = async () => (await node.submit('exports', 'workbook')).id
    node.register('request-report', submitWorkbook)
    role.onFault(() => Promise.all(Array.from({ length: 20 }, submitWorkbook)))
  }),
  programs: { web: users({ 'request-report': 2 }) },
  provoked: allOf(stopped('exported'), continues('request-report')),
  truth: {
    headline: ['exports'],
    details: [new RegExp(`${HANGS.source}|(same|own) queue`, 'i')],
    symptoms: ['exports', 'request-report', ...ALERTS],
  },
}

/**
 * A webhook loses the field from which the job's id is built. Every new job then has the id of a
 * completed one, and the queue takes it for a duplicate.
 */
export const JOB_IDS_COLLIDE: Incident = {
  name: 'job-ids-collide',
  file: import.meta.url,
  source: 'https://github.com/Crosstalk-Solutions/project-nomad/pull/1225',
  ...application(async (node, role) => {
    await node.declareQueue('shipments')
    node.consume('shipments', () => work(20).then(() => role.record('shipped')), { concurrency: 4 })
    node.register('order-webhook', async (no: number) => {
      const event = role.isFaulty() ? { order: no } : { order: no, eventId: no }
      await node.submit('shipments', event, { messageId: `ship-${event.eventId}` })
    })
  }),
  programs: { web: users({ 'order-webhook': 6 }) },
  provoked: allOf(stopped('shipped'), continues('order-webhook')),
  // The producer still submits, so a report that it has stopped is only a symptom.
  truth: {
    headline: ['shipments'],
    details: [
      /duplicat|dedup|ship-undefined|(same|known|repeated|reused|existing) (\w+ )?ids?\b|\bids?\b.{0,40}already|messageId/i,
    ],
    symptoms: ['shipments', 'order-webhook', ...ALERTS],
  },
}
