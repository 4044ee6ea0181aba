import { globSync, readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../../core/base/index.ts'
import { RawJson } from '../../../../core/wire/index.ts'
import { createKeyring } from '../../../encryption/index.ts'
import { FIRST_ID_HEADER, type QueueMessage } from '../../../wire/index.ts'
import { defaultOptions, QUEUES_PRESETS } from '../config.ts'
import {
  asNewWork,
  decryptContent,
  encryptContent,
  isEncrypted,
  withId,
} from './encrypted-content.ts'
import { decryptPart, JobEncrypter } from './encrypted-parts.ts'
import { QueueCipher } from './queue-cipher.ts'
import { isReadableHeader } from './readable.ts'

const SECRET = 'Ada Lovelace'
const env = createVirtualEnv({ seed: 1 })
const config = { ...QUEUES_PRESETS.standard.queue, require_encryption: true }
const keyring = createKeyring(env, { current: 'k', keys: { k: Buffer.alloc(32, 1) } })
const cipher = new QueueCipher(env, 'mails', keyring, { config })
const sent: QueueMessage = {
  message_id: 'a',
  topic: 'mails',
  payload: new RawJson('1'),
  delivery_guarantee: 'at_least_once',
  created_at: 0,
  options: { ...defaultOptions(config), headers: { 'x-mpreg-novel': SECRET } },
}
const stored = encryptContent(cipher, 'k', 'a', asNewWork(cipher, sent))

it.each([
  { name: 'novel/1', value: SECRET },
  { name: 'input/novel', value: SECRET },
  {
    name: 'step/00000000',
    value: JSON.stringify([{ name: 's', novel: SECRET, origin: { novel: SECRET } }]),
  },
])('encrypts what is not listed in the part $name', (part) => {
  const { value } = new JobEncrypter(cipher, 'k', 'a').part(part)
  expect(value).not.toContain(SECRET)
  expect(decryptPart(cipher, 'a', part.name, value)).toBe(part.value)
})

it('encrypts a reserved header that is not listed', () => {
  expect(JSON.stringify(stored.options)).not.toContain(SECRET)
  expect(decryptContent(cipher, 'a', stored)).toEqual(sent)
})

it('lists each header that the engines may need', () => {
  const files = globSync('src/jobs/**/*.ts').filter((file) => !file.endsWith('.test.ts'))
  const names = files.flatMap(
    (file) => readFileSync(file, 'utf8').match(/(?<= = ')x-mpreg-[\w-]+/g) ?? [],
  )
  expect(names.filter((name) => !isReadableHeader(name, '[]')).sort()).toEqual([
    'x-mpreg-death',
    'x-mpreg-encrypted',
    'x-mpreg-encrypted-only',
    'x-mpreg-first-id',
  ])
})

it('reads a message to which the queue has given other ids', () => {
  const moved = withId(withId(stored, env.random.ulid()), env.random.ulid())
  expect(decryptContent(cipher, moved.message_id, moved).payload.text).toBe('1')
})

it.each([
  ['b', FIRST_ID_HEADER, 'a'],
  ['a', 'role', 'admin'],
  ['a', 'x-mpreg-job', '[7]'],
])('refuses message %s with the added header %s', (id, name, value) => {
  const options = { headers: { ...stored.options.headers, [name]: value } }
  expect(isEncrypted(decryptContent(cipher, id, { ...stored, options }))).toBe(true)
})
