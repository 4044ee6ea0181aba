import { expect, it, onTestFinished } from 'vitest'
import { consumerId, programIn } from '../wire/index.ts'
import { ownProgram, programOf } from './program-name.ts'

it.each([
  ['/srv/billing/mailer.mjs', 'mailer'],
  ['/srv/billing/dist/index.js', 'billing'],
  ['/srv/billing/src/main.ts', 'billing'],
  ['/index.js', 'index'],
  [undefined, 'node'],
])('an application started as %s is named %s', (file, name) => {
  expect(programOf(file)).toBe(name)
})

it('names this process after the file that Node.js runs', () => {
  const { argv } = process
  onTestFinished(() => void Object.assign(process, { argv }))
  process.argv = ['/usr/bin/node', '/srv/billing/mailer.mjs', '--verbose']
  expect(ownProgram()).toMatchObject({ program: 'mailer', pid: process.pid })
})

it('a consumer id identifies its application if the application is known', () => {
  const mailer = { program: 'mailer', pid: 4711, host: 'host-3' }
  expect(programIn(consumerId('01MAB7RTXQ8W5N2C4D6F8G0H2J', mailer))).toEqual(mailer)
  expect(programIn(consumerId('01MAB7RTXQ8W5N2C4D6F8G0H2J', undefined))).toBeUndefined()
  expect(programIn('billing')).toBeUndefined()
})
