import type { Socket } from 'node:net'
import { expect, it } from 'vitest'
import { InsideHosts } from './inside-hosts.ts'

const hosts = new InsideHosts(['API.example.org', '*.corp.example', '100.64.0.0/10', '2001:db8::1'])

it.each([
  ...['127.0.0.1:80', '10.1.2.3', '172.31.0.1', '192.168.1.1', '[::1]:80', '[fd12::1]'],
  ...['[::ffff:10.0.0.1]', 'localhost:80', 'api.example.org.:443', 'a.b.corp.example'],
  ...['100.100.0.1', '[2001:db8::1]:443'],
])('takes %s for an inside host, also through a proxy', (host) => {
  expect(hosts.has(host, undefined)).toBe(true)
})

it.each([
  ...['172.32.0.1', '169.254.0.1', '[fe80::1]', '[2001:db8::2]', '203.0.113.7', ''],
  ...['corp.example', 'evilcorp.example', 'api.example.org.evil.test', '10.0.0.1.evil.test'],
])('takes %s for an outside host', (host) => {
  expect(hosts.has(host, undefined)).toBe(false)
})

it.each([
  ['stock', '10.0.0.7', true],
  ['stock', '::ffff:10.0.0.7', true],
  ['stock', '203.0.113.7', false],
  ['proxy', '10.0.0.7', false],
  [null, '10.0.0.7', false],
])('judges a name by a socket that has dialled %s at %s', (_host, remoteAddress, isInside) => {
  expect(hosts.has('Stock:8080', { _host, remoteAddress } as unknown as Socket)).toBe(isInside)
})
