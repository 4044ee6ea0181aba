import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { lacksProgram } from '../../../test/support/installed-programs.ts'
import {
  FileError,
  type FileErrorCode,
  readTextFile,
  readTextFileSync,
  type TextFileOptions,
} from './read-text-file.ts'

const folder = mkdtempSync(join(tmpdir(), 'mpreg text '))
afterAll(() => rmSync(folder, { recursive: true }))

function saved(name: string, content: string | Uint8Array): string {
  writeFileSync(join(folder, name), content)
  return join(folder, name)
}

async function expectRefusal(
  file: string,
  code: FileErrorCode,
  reason: string,
  options?: TextFileOptions,
): Promise<void> {
  const refusal = expect.objectContaining({
    code,
    file,
    message: expect.stringContaining(`${file} ${reason}`),
  })
  await expect(readTextFile(file, options)).rejects.toEqual(refusal)
  expect(() => readTextFileSync(file, options)).toThrow(refusal)
}

describe('a text file', () => {
  it.each([
    ['UTF-8', Buffer.from('Zürich\n')],
    ['UTF-8 with a byte-order mark and Windows line ends', Buffer.from('\ufeffZürich\r\n')],
    ['UTF-16 with a byte-order mark', Buffer.from('\ufeffZürich\r\n', 'utf16le')],
  ])('is read as %s', async (_, bytes) => {
    const file = saved('a name with blanks.txt', bytes)
    expect(readTextFileSync(file)).toBe('Zürich\n')
    expect(await readTextFile(file)).toBe('Zürich\n')
  })

  it('is read through a symbolic link', () => {
    symlinkSync(saved('target', 'text'), join(folder, 'link'))
    expect(readTextFileSync(join(folder, 'link'))).toBe('text')
  })

  it('is refused with a specific error when it is in a legacy code page', async () => {
    await expectRefusal(
      saved('ansi.txt', Buffer.from('Zürich', 'latin1')),
      'file_encoding',
      'is not UTF-8 (line 1 has the byte 0xfc',
    )
  })

  it('is refused with a specific error when it is missing or is a folder', async () => {
    await expectRefusal(join(folder, 'nowhere'), 'file_missing', 'does not exist')
    await expectRefusal(join(saved('file', ''), 'within'), 'file_missing', 'does not exist')
    await expectRefusal(folder, 'file_unreadable', 'is a folder')
  })

  it('is refused when it is implausibly large', async () => {
    const file = saved('large', '')
    truncateSync(file, 65 * 1024 * 1024)
    await expectRefusal(file, 'file_unreadable', 'has 68157440 bytes')
  })

  it.skipIf(lacksProgram('mkfifo'))(
    'cannot be a pipe if it has to be read more than once',
    async () => {
      const pipe = join(folder, 'pipe')
      execFileSync('mkfifo', [pipe])
      await expectRefusal(pipe, 'file_unreadable', 'is a pipe', { isReadAgain: true })
    },
  )

  it('that cannot be read throws a FileError', () => {
    expect(() => readTextFileSync(join(folder, 'nowhere'))).toThrow(FileError)
  })
})
