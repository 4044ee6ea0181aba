import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { serviceOfProgram } from './service-name.ts'

it.each([
  ['server.js', 'shop'],
  ['dist/src/main.js', 'shop'],
  ['.next/standalone/server.js', 'shop'],
  ['shop.js', 'shop'],
  ['src/mailer.ts', 'shop-mailer'],
  ['services/orders/server.js', 'shop-orders'],
  ['node_modules/next/dist/bin/next', 'shop-next'],
  ['nightly job.js', 'shop-nightly-job'],
])('names the service of %s in the package @acme/shop %s', (file, service) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'release-'))
  writeFileSync(join(folder.path, 'package.json'), '{"name":"@acme/shop"}')
  mkdirSync(join(folder.path, 'dist'))
  writeFileSync(join(folder.path, 'dist', 'package.json'), '{"type":"module"}')
  expect(serviceOfProgram(join(folder.path, file))).toBe(service)
})

it('names the service after the program if there is no package', () => {
  expect(serviceOfProgram('/no-such-folder/mailer.js')).toBe('mailer')
  expect(serviceOfProgram(undefined)).toBe('node')
})
