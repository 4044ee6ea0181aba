/**
 * Stand-ins for a real application's object store, database, text recognition and mail provider.
 * They use files in the working directory, which all replicas share.
 */
import { createHash, randomUUID } from 'node:crypto'
import { appendFile, mkdir, readFile, stat, writeFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Document } from './contract.ts'

const PAGE_BYTES = 2_000
const PAGE_MS = Number(process.env.PAGE_MS ?? 1_000)

for (const folder of ['files', 'lists', 'outbox']) await mkdir(folder, { recursive: true })
const hash = (text: string) => createHash('sha256').update(text).digest('hex')

export async function saveFile(bytes: Uint8Array): Promise<string> {
  const file = `files/${randomUUID()}`
  await writeFile(file, bytes)
  return file
}

export function addDocument(owner: string, document: Document): Promise<void> {
  return appendFile(`lists/${hash(owner)}`, `${JSON.stringify(document)}\n`)
}

export async function listDocuments(owner: string): Promise<Document[]> {
  const lines = (await readFile(`lists/${hash(owner)}`, { encoding: 'utf8', flag: 'a+' })).split(
    '\n',
  )
  return lines.filter(Boolean).map((line) => JSON.parse(line))
}

export async function countPages(file: string): Promise<number> {
  return Math.ceil((await stat(file)).size / PAGE_BYTES)
}

export async function readPage(file: string, page: number): Promise<string> {
  await sleep(PAGE_MS)
  return (await readFile(file)).toString('latin1', page * PAGE_BYTES, (page + 1) * PAGE_BYTES)
}

export async function mergePages(file: string, texts: readonly string[]) {
  const [merged, text] = [`${file}.txt`, texts.join('')]
  await writeFile(merged, text, 'latin1')
  return { merged, words: text.match(/\S+/g)?.length ?? 0 }
}

/** A mail that is sent again under the same key replaces the first one. */
export async function sendMail(mail: Record<'to' | 'subject' | 'file' | 'idempotencyKey', string>) {
  const text = `To: ${mail.to}\nSubject: ${mail.subject}\n\n${await readFile(mail.file)}`
  await writeFile(`outbox/${hash(mail.idempotencyKey)}.eml`, text)
}
