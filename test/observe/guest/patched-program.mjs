/** Uses two nodes in an application with many frameworks, and prints what they have changed. */
import { channel } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { getRequestListener } from '@hono/node-server'
import { Controller, Get, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import express from 'express'
import { Hono } from 'hono'
import { watchSurface } from './surface.mjs'

const CHANNELS = [
  'console.error',
  'http.client.request.created',
  'http.server.request.start',
  'tracing:child_process.spawn:end',
  'tracing:fastify.request.handler:start',
  'tracing:module.require:end',
  'tracing:node-redis:command:start',
  'tracing:postgres:query:start',
  'undici:client:connected',
  'undici:request:create',
]

async function nestApplication() {
  class Shop {
    list() {
      return 'nest'
    }
  }
  class Application {}
  Get('/')(Shop.prototype, 'list', Object.getOwnPropertyDescriptor(Shop.prototype, 'list'))
  Controller()(Shop)
  Module({ controllers: [Shop] })(Application)
  const nest = await (await NestFactory.create(Application, { logger: false })).init()
  return nest.getHttpAdapter().getInstance()
}

const servers = [
  express().get('/', (_, response) => response.send('express')),
  getRequestListener(new Hono().get('/', (context) => context.text('hono')).fetch),
  await nestApplication(),
].map((listener) => createServer(listener).listen(0, '127.0.0.1'))
await Promise.all(servers.map((server) => server.listening || once(server, 'listening')))
const visit = () =>
  Promise.all(
    servers.map(async (one) => (await fetch(`http://127.0.0.1:${one.address().port}`)).text()),
  )
await visit()
process.on('uncaughtException', (error) => {
  console.error(error)
  process.exit(1)
})
process.once('unhandledRejection', () => process.exit(2))

const surface = watchSurface()
const changes = () => [
  ...surface(),
  ...CHANNELS.filter((name) => channel(name).hasSubscribers).map((name) => `channel ${name}`),
]
// With a literal path, Deno 2.9 loads the sources together with the frameworks above. While its
// cache is empty, that deadlocks in about one start of ten, before any module has run.
const { createNode } = await import(new URL('../../../src/index.ts', import.meta.url).href)
const seen = { imported: changes() }

async function use() {
  const node = await createNode({ port: 0, logLevel: 'CRITICAL' })
  const step = () => visit().then((answers) => Object.assign(seen, { answers, running: changes() }))
  node.workflow('visit', (run) => run.step('all', () => step().then(() => {})))
  await node.start()
  await (await node.workflows.start('visit', null)).result()
  return node
}
const nodes = [await use(), await use()]
await nodes[0].stop()
seen.shared = changes()
await nodes[1].stop()
seen.stopped = changes()
await (await use()).stop()
seen.stoppedAgain = changes()

console.log(JSON.stringify(seen))
process.exit(0)
