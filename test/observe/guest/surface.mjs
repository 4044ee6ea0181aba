/**
 * Lists the members of the globals, of Node.js and of the drivers, so that lists can be compared.
 */
import { builtinModules, createRequire } from 'node:module'
import path from 'node:path'
import { promisify } from 'node:util'

const require = createRequire(import.meta.url)
const DEPTH_MAX = 3
/** These hold the state of the process, and no behaviour. */
const STATE =
  /^(?:_cache|_pathCache|cache|env|_events|_eventsCount|moduleLoadList|Symbol.Deno.internal.|mainModule)$/

const fileOf = (name, file) => path.join(path.dirname(require.resolve(name)), file)

/** An object gets the first name under which it is found, so those of the registry come first. */
function roots() {
  const builtins = builtinModules.filter(
    (name) => !/^_|^bun|test|^ws$|undici|repl|domain/.test(name),
  )
  const load = (name) => [name, process.getBuiltinModule(name)]
  const mysql = require('mysql2')
  const pg = require('pg')
  return [
    ['Promise', Promise],
    ['Error', Error],
    ['process', process],
    ['net.Socket', require('node:net').Socket],
    ['http.OutgoingMessage', require('node:http').OutgoingMessage],
    ['http.ServerResponse', require('node:http').ServerResponse],
    ...['tls', 'dns'].map(load),
    ['dns.promises', require('node:dns').promises],
    [
      "process.binding('spawn_sync')",
      process.versions.bun || process.versions.deno ? {} : process.binding('spawn_sync'),
    ],
    ['pg.Client', pg.Client],
    ['pg.Pool', Object.getPrototypeOf(pg.Pool)],
    ['mysql2.Connection', Object.getPrototypeOf(mysql.Connection)],
    ['mysql2.Pool', Object.getPrototypeOf(mysql.Pool)],
    ['ioredis.Redis', require('ioredis').Redis],
    ['ioredis.Pipeline', require('ioredis').Pipeline],
    ['express.Router', require('express').Router],
    [
      'express.Layer',
      require('express')
        .Router()
        .use(() => {}).stack[0].constructor,
    ],
    ['hono', require(fileOf('hono', 'context.js'))],
    ['nestjs', require(fileOf('@nestjs/core', 'exceptions/exceptions-handler.js'))],
    ...['pg', 'mysql2', 'ioredis', 'redis', 'express', 'fastify', 'ws'].map((name) => [
      name,
      require(name),
    ]),
    ...builtins.map(load),
    ['globalThis', globalThis],
  ]
}

/** Returns a function that lists what has changed since this call. */
export function watchSurface() {
  // Node.js itself marks this function when any code promisifies it.
  promisify(require('node:child_process').execFile)
  // Deno defines this function anew at its first call.
  queueMicrotask(() => {})
  const names = new Map()
  const visit = (object, name, depth) => {
    if (Object(object) !== object || names.has(object) || depth > DEPTH_MAX) return []
    names.set(object, name)
    return [[object, name, depth]]
  }
  const queue = roots().flatMap(([name, object]) => visit(object, name, 0))
  for (const [object, name, depth] of queue) {
    for (const key of Reflect.ownKeys(object).filter((one) => !STATE.test(String(one))))
      queue.push(...visit(memberOf(object, key), `${name}.${String(key)}`, depth + 1))
    queue.push(...visit(Object.getPrototypeOf(object), `${name}.__proto__`, depth + 1))
  }
  const before = snapshot(names)
  return () => {
    const now = snapshot(names)
    const all = new Set([...before.keys(), ...now.keys()])
    return [...all].filter((name) => !isSame(before.get(name), now.get(name))).sort()
  }
}

/** Many globals are getters that replace themselves, so all are read before the first snapshot. */
function memberOf(object, key) {
  try {
    const isPrototype = Object.hasOwn(object, 'constructor') && key !== 'constructor'
    if (isPrototype || /^std|^(?:local|session)Storage$/.test(String(key))) return undefined
    const value = object[key]
    if (value instanceof Promise) value.catch(() => {})
    return value
  } catch {
    return undefined
  }
}

function snapshot(names) {
  const members = new Map()
  for (const [object, name] of names)
    for (const key of Reflect.ownKeys(object)) {
      const { value, get, set, enumerable } = Object.getOwnPropertyDescriptor(object, key) ?? {}
      const isOurs = /mpreg/i.test(String(key)) || key === 'stackTraceLimit'
      if (typeof value === 'function' || get || set || isOurs)
        members.set(`${name}.${String(key)}`, [value, get, set, enumerable])
    }
  for (const event of process.eventNames())
    members.set(`listeners of ${String(event)}`, process.rawListeners(event))
  return members
}

function isSame(one = [], other = []) {
  return one.length === other.length && one.every((part, index) => part === other[index])
}
