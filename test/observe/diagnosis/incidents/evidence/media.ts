/** Incidents of the shop's photos. */
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { work } from '../harness/parts.ts'
import { allOf, continues, failing, stopped } from '../harness/provocation.ts'
import type { Incident } from '../harness/scenario.ts'
import { NODE_AT_FAULT } from '../shop/clues.ts'
import { post, serve } from '../shop/surroundings.ts'
import { ALERTS, visit } from '../unseen/parts.ts'
import { stepClock } from './host.ts'
import { currentShop, SERVERS } from './parts.ts'

const MINUTE_MS = 60_000
/** The converter asks a question about a format that it does not know, and waits for the answer. */
const CONVERTER = `#!/bin/sh
case "$1" in *.heic) read -r answer ;; esac
sleep 0.1
`

/**
 * The object store accepts a signature for five minutes, and the clock of one replica jumps back.
 *
 * What: the object store refuses the uploads of app-2 with 403.
 * Why: the clock of app-2 is six minutes behind.
 */
export const clockBehind: Incident = {
  name: 'clock-behind',
  file: import.meta.url,
  ...currentShop({
    inside({ app, role }) {
      app.post('/uploads', async ({ body }, response) => {
        const signed = { ...body, signedAtMs: Date.now() }
        if (!(await post(role, SERVERS.storage, '/objects', signed)))
          throw new Error('The photo was not stored')
        response.sendStatus(201)
      })
      if (role.name === 'app-2') role.onFault(() => stepClock(-6 * MINUTE_MS))
    },
    async outside(role) {
      await serve(role, SERVERS.storage, async ({ signedAtMs }) => {
        await work(40)
        const isValid = Math.abs(Date.now() - Number(signedAtMs)) < 5 * MINUTE_MS
        return isValid ? [200, {}] : [403, { code: 'AccessDenied' }]
      })
      role.repeat('uploads', 2, (no) => visit(role, 'POST /uploads', { no }))
    },
  }),
  provoked: allOf(failing('uploads', 0.2), continues('uploads')),
  truth: {
    cause: ['app-2', /\b403\b/, /clock/i],
    symptoms: [/\/uploads/, 'app-2', SERVERS.storage, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
  },
}

/**
 * Users begin to send photos in a format for which the converter never exits.
 *
 * What: all consumers of the queue `thumbnails` are stuck in their handlers.
 * Why: each waits for the child process `convert`, which does not exit.
 */
export const converterHangs: Incident = {
  name: 'converter-hangs',
  file: import.meta.url,
  ...currentShop({
    async inside({ app, node, role }) {
      const converter = join(role.folder, 'convert')
      writeFileSync(converter, CONVERTER, { mode: 0o755 })
      await node.declareQueue('thumbnails')
      node.consume<{ file: string }>(
        'thumbnails',
        async ({ payload }) => {
          await promisify(execFile)(converter, [payload.file, '-resize', '200x200'])
          role.record('thumbnails')
        },
        { concurrency: 2 },
      )
      app.post('/photos', async ({ body }, response) => {
        await node.send('thumbnails', body)
        response.sendStatus(202)
      })
    },
    outside(role) {
      role.repeat('photos', 1, (no) => {
        const format = role.isFaulty() && no % 3 === 0 ? 'heic' : 'jpg'
        return visit(role, 'POST /photos', { file: `photo-${no}.${format}` })
      })
    },
  }),
  provoked: allOf(stopped('thumbnails'), continues('photos')),
  truth: {
    cause: ['thumbnails', /child process|\bconvert\b/i],
    symptoms: ['thumbnails', ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
  },
}
