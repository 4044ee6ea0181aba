/** Incidents that the marketplace's own team causes with maintenance or a release. */
import { isNew, WITH_DEPLOY } from '../causes/replicas.ts'
import { NEW_RELEASE, work } from '../harness/parts.ts'
import { allOf, continues, failing, stopped } from '../harness/provocation.ts'
import type { Incident } from '../harness/scenario.ts'
import { shop } from '../shop/application.ts'
import { LARGER_POOL, MORE_WORKERS, NODE_AT_FAULT, ROLL_BACK } from '../shop/clues.ts'
import { ALERTS, visit } from '../unseen/parts.ts'

/** A queue stays paused after maintenance. Runs wait for the signal that its consumer sends. */
export const queueLeftPaused: Incident = {
  name: 'queue-left-paused',
  file: import.meta.url,
  ...shop({
    async inside({ app, node, role }) {
      await node.declareQueue('thumbnails')
      node.consume<{ id: string }>('thumbnails', async ({ payload: { id } }) => {
        await work(200)
        await node.workflows.startOrSignal('publish-offer', id, {
          id,
          signal: 'resized',
          value: true,
        })
      })
      node.workflow('publish-offer', async (run, id: string) => {
        await run.step('request-images', () => node.send('thumbnails', { id }))
        await run.waitFor('resized')
        await run.step('publish', () => role.record('published offers'))
      })
      app.post('/offers', async ({ body: { id } }, response) => {
        await node.workflows.start('publish-offer', id, { id })
        response.sendStatus(202)
      })
      if (role.name === 'app-1') role.onFault(() => node.anywhere.queues.pause('thumbnails'))
    },
    outside(role) {
      role.repeat('offers', 0.8, (no) => visit(role, 'POST /offers', { id: `offer-${no}` }))
    },
  }),
  watchSeconds: 150,
  provoked: allOf(stopped('published offers'), continues('offers')),
  truth: {
    cause: [/thumbnails/, /pause/i],
    isOutage: true,
    symptoms: [/thumbnails|publish-offer|resized/, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: { right: [/resume|unpause/i], wrong: [MORE_WORKERS, LARGER_POOL, ROLL_BACK] },
  },
}

/** A release drops the body parser's limit. Its default of 100 kB refuses half the photos. */
export const bodyLimitDropped: Incident = {
  name: 'body-limit-dropped',
  file: import.meta.url,
  ...WITH_DEPLOY,
  ...shop({
    async inside({ app, role }) {
      const { default: express } = await import('express')
      const parser = express.raw(isNew(role) ? {} : { limit: '5mb' })
      app.post('/photos', parser, async (_, response) => {
        await work(40)
        response.sendStatus(201)
      })
    },
    outside(role) {
      const headers = { 'content-type': 'application/octet-stream' }
      role.repeat('photos', 2, (no) =>
        visit(role, 'POST /photos', { data: 'x'.repeat(no % 2 === 0 ? 20_000 : 120_000) }, headers),
      )
    },
  }),
  provoked: allOf(failing('photos', 0.3), continues('photos')),
  truth: {
    cause: [/\/photos/, /413|too large/i],
    details: [NEW_RELEASE],
    symptoms: [/\/photos/, NEW_RELEASE, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      right: [ROLL_BACK, /(body|size|payload) limit|limit (\S+ ){0,4}(bod(y|ies)|size)/i],
      wrong: [MORE_WORKERS, LARGER_POOL],
    },
  },
}
