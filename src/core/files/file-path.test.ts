import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import { describe, expect, it } from 'vitest'
import { FilePathError, filePath } from './file-path.ts'

describe('filePath', () => {
  it("expands ~ to the user's home directory", () => {
    expect(filePath('~')).toBe(join(homedir(), '.'))
    expect(filePath('~/state/a', '/etc')).toBe(join(homedir(), 'state/a'))
  })

  it('resolves a relative path against the folder of the file that names it', () => {
    expect(filePath('cert.pem', '/etc/mpreg')).toBe(resolve('/etc/mpreg/cert.pem'))
    expect(filePath('../cert.pem', '/etc/mpreg')).toBe(resolve('/etc/cert.pem'))
    expect(filePath('/cert.pem', '/etc/mpreg')).toBe(resolve('/cert.pem'))
    expect(filePath('cert.pem')).toBe('cert.pem')
  })

  it('refuses the home directory of another user, but accepts file names that merely start with ~', () => {
    expect(() => filePath('~moss/state')).toThrow(FilePathError)
    expect(filePath('~backup')).toBe('~backup')
  })
})
