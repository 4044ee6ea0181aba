/**
 * Finds the bytes of a B-tree page that SQLite never interprets. See
 * https://www.sqlite.org/fileformat2.html#b_tree_pages
 */

const INDEX_INTERIOR = 2
const TABLE_INTERIOR = 5
const INDEX_LEAF = 10
const TABLE_LEAF = 13
const TYPES: readonly number[] = [INDEX_INTERIOR, TABLE_INTERIOR, INDEX_LEAF, TABLE_LEAF]
/** The size of a page number, and the least size of a cell or a freeblock. */
export const WORD = 4
/** One number holds the start and the size of an extent, so that extents sort natively. */
const EXTENT = 2 ** 16

/** The part of a cell's payload that is in a chain of overflow pages. */
export interface OverflowChain {
  readonly firstPage: number
  readonly bytes: number
}

/** Throws the same class as a read beyond the end of a page does. */
export function checkLayout(isSound: boolean, problem: string): void {
  if (!isSound) throw new RangeError(problem)
}

export function isBtreeType(type: number): boolean {
  return TYPES.includes(type)
}

/** Returns the pages to which a B-tree page points. A leaf has none. */
export function childrenOf(page: Buffer, header: number): number[] {
  const type = page.readUInt8(header)
  checkLayout(isBtreeType(type), 'a page has an unknown type')
  if (type >= INDEX_LEAF) return []
  const cells = Array.from({ length: page.readUInt16BE(header + 3) }, (_, at) =>
    page.readUInt16BE(header + 12 + 2 * at),
  )
  return [...cells, header + 8].map((offset) => page.readUInt32BE(offset))
}

/**
 * Zeroes the unallocated space, the freeblocks and the fragments of a page in memory. As in
 * SQLite's integrity check, each byte must be accounted for exactly once.
 * @param header The offset of the page's header.
 * @throws {RangeError} If the page is malformed. The caller must then discard the buffer.
 */
export function zeroUnused(page: Buffer, header: number): OverflowChain[] {
  const type = page.readUInt8(header)
  const pointers = header + (type < INDEX_LEAF ? 12 : 8)
  const pointersEnd = pointers + 2 * page.readUInt16BE(header + 3)
  const content = page.readUInt16BE(header + 5) || EXTENT
  checkLayout(pointersEnd <= content, 'the cell pointers overlap the cells')

  const overflows: OverflowChain[] = []
  const extents: number[] = []
  for (let pointer = pointers; pointer < pointersEnd; pointer += 2) {
    const start = page.readUInt16BE(pointer)
    extents.push(start * EXTENT + Math.max(WORD, cellEnd(page, type, start, overflows) - start))
  }
  for (let start = page.readUInt16BE(header + 1); start !== 0;) {
    const next = page.readUInt16BE(start)
    const size = page.readUInt16BE(start + 2)
    checkLayout(size >= WORD && (next === 0 || next > start), 'a freeblock is malformed')
    extents.push(start * EXTENT + size)
    page.fill(0, start + WORD, start + size)
    start = next
  }

  let end = content
  let fragmented = 0
  for (const extent of new Uint32Array(extents).sort()) {
    const start = Math.floor(extent / EXTENT)
    checkLayout(start >= end, 'cells overlap')
    if (start > end) page.fill(0, end, start)
    fragmented += start - end
    end = start + (extent % EXTENT)
  }
  checkLayout(
    end <= page.length && fragmented + page.length - end === page.readUInt8(header + 7),
    'the cells and the free space do not add up',
  )
  page.fill(0, end).fill(0, pointersEnd, content)
  return overflows
}

/** Returns the offset after a cell, and adds its overflow to the list if it has one. */
function cellEnd(page: Buffer, type: number, start: number, overflows: OverflowChain[]): number {
  const first = type < INDEX_LEAF ? start + WORD : start
  let payload = varintEnd(page, first)
  if (type === TABLE_INTERIOR) return payload
  let bytes = 0
  for (let at = first; at < payload; at++) bytes = bytes * 128 + (page.readUInt8(at) & 127)
  if (type === TABLE_LEAF) payload = varintEnd(page, payload)
  const local = localBytes(page.length, type, bytes)
  if (local === bytes) return payload + local
  overflows.push({ firstPage: page.readUInt32BE(payload + local), bytes: bytes - local })
  return payload + local + WORD
}

function varintEnd(page: Buffer, start: number): number {
  let last = start
  while (last < start + 8 && page.readUInt8(last) > 127) last++
  return last + 1
}

/** Returns how much of a payload is in its cell. The specification names these X, M and K. */
function localBytes(pageBytes: number, type: number, bytes: number): number {
  const most = type === TABLE_LEAF ? pageBytes - 35 : Math.floor(((pageBytes - 12) * 64) / 255) - 23
  if (bytes <= most) return bytes
  const least = Math.floor(((pageBytes - 12) * 32) / 255) - 23
  const fitting = least + ((bytes - least) % (pageBytes - WORD))
  return fitting <= most ? fitting : least
}
