import type { Server } from 'node:http'
import { createAdaptorServer } from '@hono/node-server'
import express from 'express'
import { fastify } from 'fastify'
import { Hono } from 'hono'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import type { WorkTable } from '../../../src/core/telemetry/index.ts'
import { serve } from '../../support/http-server.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { collectRows } from '../../support/observed-table.ts'

const KEY = 'AAHq7Tzv0CH1vGWJx9SeofSAs0K5PALDsaw'

async function start() {
  const { node } = await startMonitored()
  onTestFinished(() => node.stop())
  return { node, rows: collectRows(node), table: node.debugWork() as WorkTable }
}

describe('the name of a route has no key', () => {
  const answer: express.Handler = (_request, response) => void response.end()
  const onHono = (pattern: string): Server => {
    const app = new Hono().get(pattern, (c) => c.text(c.req.path))
    return createAdaptorServer({ fetch: app.fetch, overrideGlobalObjects: false }) as Server
  }
  const onFastify = async (prefix: string, pattern: string): Promise<Server> => {
    const app = fastify().register(async (bot) => void bot.get(pattern, () => ''), { prefix })
    await app.ready()
    return app.server
  }
  type Create = () => Parameters<typeof serve>[0] | Promise<Server>

  it.each<[string, Create, string, string]>([
    ['Express', () => express().get(`/in/${KEY}`, answer), `/in/${KEY}`, '/in/:secret'],
    [
      'a mount of Express',
      () => express().use(`/${KEY}`, express.Router().get('/:id', answer)),
      `/${KEY}/7`,
      '/:secret/:id',
    ],
    [
      'a regular expression',
      () => express().get(new RegExp(`^/in/${KEY}$`), answer),
      `/in/${KEY}`,
      '/^\\/in\\/:secret$/',
    ],
    [
      'a token of Telegram',
      () => express().get(`/bot123456\\:${KEY}`, answer),
      `/bot123456:${KEY}`,
      '/:secret',
    ],
    ['Fastify', () => onFastify(`/${KEY}`, '/123::ABC'), `/${KEY}/123:ABC`, '/:secret/:secret'],
    ['Hono', () => onHono(`/in/${KEY}.json`), `/in/${KEY}.json`, '/in/:secret.json'],
    ['a variable', () => onHono('/in/open-sesame'), '/in/open-sesame', '/in/:secret'],
    [
      'a variable in a segment',
      () => onHono('/bot-open-sesame.json'),
      '/bot-open-sesame.json',
      '/bot-:secret.json',
    ],
    [
      'a server without a framework',
      () => (_request, response) => response.end(),
      '/in/open-sesame',
      '/in/:secret',
    ],
  ])('of %s', async (_name, create, path, name) => {
    vi.stubEnv('WEBHOOK_SECRET', 'open-sesame')
    onTestFinished(() => void vi.unstubAllEnvs())
    const { rows } = await start()
    const { url } = await serve(await create())
    for (let round = 0; round < 3; round++) expect((await fetch(url + path)).status).toBe(200)
    const names = rows('route').map((row) => row.name)
    expect(names.filter((one) => one !== '(other paths)')).toEqual([`GET ${name}`])
  })
})

it('keeps the URL of an error out of the measurements of every kind of work', async () => {
  const { node, rows, table } = await start()
  const fail = () => fetch(`undefined/hooks/${KEY}`).then(() => {})
  node.register('notify', fail)
  node.register('order', () => node.call('notify'))
  await node.workflow('pay', (run) => run.step('notify', fail, { retries: 0 })).ready
  const { url } = await serve(express().set('env', 'test').get('/', fail))
  await expect(node.call('order')).rejects.toThrow()
  // The run itself keeps its error.
  await expect((await node.workflows.start('pay', null)).result()).rejects.toThrow(KEY)
  await fetch(url)

  const kinds = ['call', 'step', 'run', 'message', 'route'] as const
  await vi.waitFor(() => {
    for (const kind of kinds) expect(JSON.stringify(rows(kind))).toContain('from undefined/…')
  })
  const stored = kinds.flatMap((kind) =>
    rows(kind).map((row) => [
      row,
      table.cases.of({ kind, name: row.name }),
      table.examples.find([row.failed_id ?? '']),
    ]),
  )
  const lists = [table.examples.listed(), table.examples.notable()]
  expect(JSON.stringify([stored, lists])).not.toContain(KEY.slice(0, 8))
})
