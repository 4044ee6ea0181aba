/** Serves routes and uses dependencies, and prints what the node has recorded of each. */
import { once } from 'node:events'
import http from 'node:http'
import net from 'node:net'
import { createAdaptorServer } from '@hono/node-server'
import { Controller, Get, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import express from 'express'
import fastify from 'fastify'
import { Hono } from 'hono'
import { createNode } from 'mpreg'
import pg from 'pg'

const host = '127.0.0.1'
const urls = JSON.parse(process.env.URLS)
const node = await createNode({ host, port: 0, logLevel: 'CRITICAL' })
await node.start()
const rows = []
node.debugWork().onInterval((interval) => rows.push(...interval.rows))

async function portOf(server) {
  await once(server.listen(0, host), 'listening')
  return server.address().port
}

async function get(port, path) {
  const [response] = await once(http.get({ host, port, path }), 'response')
  await response.toArray()
}

let isBroken = false
function answer() {
  if (isBroken) throw new RangeError('no such column')
  return 'fig'
}

const SERVERS = {
  express: (path) =>
    http.createServer(express().get(path, (_, response) => response.end(answer()))),
  fastify: async (path) => (await fastify().get(path, answer).ready()).server,
  hono: (path) => createAdaptorServer(new Hono().get(path, (c) => c.text(c.req.path + answer()))),
  async nest(path) {
    class Shop {}
    class App {}
    const method = { value: answer }
    Object.defineProperty(Shop.prototype, 'one', method)
    Get(path)(Shop.prototype, 'one', method)
    Controller()(Shop)
    Module({ controllers: [Shop] })(App)
    return (await (await NestFactory.create(App, { logger: false })).init()).getHttpServer()
  },
}
for (const [name, create] of Object.entries(SERVERS)) {
  const port = await portOf(await create(`/${name}/:item`))
  for (isBroken of [false, true]) await get(port, `/${name}/fig`)
}

const peer = () => {
  const reply = 'HTTP/1.1 503 Unavailable\r\ncontent-length: 0\r\n\r\n'
  return portOf(net.createServer((socket) => socket.on('data', () => socket.write(reply))))
}
const load = async (name) => (await import(name)).default
const SQL = 'SELECT * FROM missing'
const USES = {
  http: async () => get(await peer(), '/'),
  fetch: async () => (await fetch(`http://${host}:${await peer()}`)).text(),
  async cut() {
    const server = net.createServer((socket) => socket.on('data', () => socket.destroy()))
    await fetch(`http://${host}:${await portOf(server)}`)
  },
  async refused() {
    const server = net.createServer()
    const port = await portOf(server)
    await once(server.close(), 'close')
    await fetch(`http://${host}:${port}`)
  },
  async stopped() {
    const stop = new AbortController()
    const reason = Object.assign(new Error('the user has left'), { code: 'cancelled' })
    const server = net.createServer((socket) =>
      socket.on('data', () => stop.abort(reason)).on('error', () => {}),
    )
    await fetch(`http://${host}:${await portOf(server)}`, { signal: stop.signal })
  },
  async socket() {
    const socket = net.connect(await peer(), host)
    socket.write('hello')
    await once(socket, 'data')
    socket.destroy()
  },
  pg: () => new pg.Pool({ connectionString: urls.postgres }).query(SQL),
  postgres: async () => await (await load('postgres'))(urls.postgres).unsafe(SQL),
  mysql2: async () => (await load('mysql2/promise')).createPool(urls.mysql).query(SQL),
  ioredis: async () => new (await load('ioredis'))(urls.redis).call('MISSING'),
  async redis() {
    const client = await (await load('redis')).createClient({ url: urls.redis }).connect()
    await client.sendCommand(['MISSING'])
  },
}
for (const [name, use] of Object.entries(USES)) {
  node.register(name, () => use().catch(() => {}))
  await node.call(name)
}

const seen = {}
for (const { cell, kind, labels, name } of [...rows, ...node.debugWork().takeUnfinished().rows]) {
  const key = { route: name, dependency: labels.caller }[kind]
  const errors = Object.values(cell.errors ?? {}).map(({ example }) => example)
  if (key && cell.count > 0) seen[key] = [...new Set([...(seen[key] ?? []), ...errors])]
}
process.stdout.write(JSON.stringify(seen), () => process.exit())
