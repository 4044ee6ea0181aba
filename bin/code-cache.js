/**
 * A cache of the code that V8 has compiled while a node started.
 *
 * The compile cache of Node.js is filled before a module runs, so it lacks every function that is
 * compiled on its first call. This cache is filled after the first start, and includes them. It is
 * stored in the directory of that cache, and is off whenever that cache is off.
 */
'use strict'
const { readFileSync, renameSync, writeFileSync } = require('node:fs')
const nodeModule = require('node:module')
const path = require('node:path')
const { Script } = require('node:vm')
const { crc32 } = require('node:zlib')

const CHECKSUM_BYTES = 4

/**
 * Loads the package's files through the cache from now on.
 * @param {string} dist The folder of those files.
 * @returns {() => void} Saves the code of the files that were not cached yet.
 */
function useCodeCache(dist) {
  const directory = nodeModule.getCompileCacheDir()
  if (directory === undefined) return () => {}
  const unsaved = []
  // This hook is the only public way to compile a CommonJS module with cached code.
  const loadPlainly = require.extensions['.cjs'] ?? require.extensions['.js']
  require.extensions['.cjs'] = (module, filename) => {
    if (!filename.startsWith(dist + path.sep)) return loadPlainly(module, filename)
    // The build writes only ASCII, which is faster to decode as Latin-1.
    const bytes = readFileSync(filename)
    const source = bytes.toString('latin1')
    // Cached scripts cannot import ES modules.
    if (source.includes('import(')) return loadPlainly(module, filename)
    const file = path.join(directory, `mpreg-${crc32(filename).toString(16)}`)
    const sourceChecksum = crc32(bytes)
    const cachedData = read(file, sourceChecksum)
    const script = new Script(nodeModule.wrap(source), { filename, cachedData })
    if (cachedData === undefined || script.cachedDataRejected)
      unsaved.push(() => write(file, sourceChecksum, script.createCachedData()))
    const load = (name) => module.require(name)
    script.runInThisContext()(module.exports, load, module, filename, path.dirname(filename))
  }
  return () => {
    for (const save of unsaved.splice(0)) save()
  }
}

/** V8 verifies neither the source nor the data, so one checksum covers both. */
function read(file, sourceChecksum) {
  try {
    const bytes = readFileSync(file)
    const data = bytes.subarray(CHECKSUM_BYTES)
    return bytes.readUInt32LE() === crc32(data, sourceChecksum) ? data : undefined
  } catch {
    return undefined
  }
}

function write(file, sourceChecksum, data) {
  const checksum = Buffer.alloc(CHECKSUM_BYTES)
  checksum.writeUInt32LE(crc32(data, sourceChecksum))
  try {
    writeFileSync(`${file}.${process.pid}`, Buffer.concat([checksum, data]))
    renameSync(`${file}.${process.pid}`, file)
  } catch {
    // On a full or read-only disk, the next start only takes as long as this one.
  }
}

module.exports = { useCodeCache }
