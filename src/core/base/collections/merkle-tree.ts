/**
 * Merkle trees (Merkle 1987) give one hash for a whole list, and short proofs that an element is in
 * the list.
 *
 * Hashes are hex strings, and a parent hashes the hex strings of its children. The list is padded
 * to a power of two with special padding leaves, so no node is ever used twice. Trees are
 * immutable: each operation returns a new tree. Building a tree takes one hash per node. Appending
 * or replacing a leaf takes one hash per level.
 */

/**
 * Returns the SHA-256 hash of the bytes as 64 hex digits. The caller supplies this function because
 * the code also runs in browsers.
 */
export type Sha256 = (data: Uint8Array) => string

export interface MerkleProof {
  readonly leaf_index: number
  /** The bytes of the leaf, hex-encoded. */
  readonly leaf_data: string
  /** The sibling hashes on the path from the leaf up to the root. */
  readonly proof_path: readonly { readonly hash: string; readonly is_right_sibling: boolean }[]
  readonly root_hash: string
}

export interface MerkleTreeDocument {
  /** The bytes of each leaf, hex-encoded. */
  readonly leaves: readonly string[]
  readonly root_hash: string
  readonly leaf_count: number
}

/**
 * Thrown when a requested proof cannot be built, a leaf looks like padding, or a stored tree does
 * not match its root hash or leaf count.
 */
export class MerkleTreeError extends Error {
  readonly code = 'invalid_merkle_tree'
  override readonly name = 'MerkleTreeError'
}

export class MerkleTree {
  readonly #sha256: Sha256
  #leaves: readonly Uint8Array[]
  /** The hashes of each level, from the leaves up to the root. */
  #levels: readonly (readonly string[])[]

  /**
   * @throws {MerkleTreeError} If a leaf looks like a padding leaf. The root could then be the same
   *   with and without that leaf.
   */
  constructor(sha256: Sha256, leaves: readonly Uint8Array[] = []) {
    for (const leaf of leaves) refusePadding(leaf)
    this.#sha256 = sha256
    this.#leaves = leaves
    this.#levels = levelsOf(sha256, leaves)
  }

  /** @throws {MerkleTreeError} If the root hash or the leaf count does not match the leaves. */
  static fromDocument(
    sha256: Sha256,
    { leaf_count, leaves, root_hash }: MerkleTreeDocument,
  ): MerkleTree {
    if (leaves.length !== leaf_count)
      throw new MerkleTreeError(
        `there are ${leaves.length} leaves, not ${leaf_count}: the tree was damaged`,
      )
    const tree = new MerkleTree(sha256, leaves.map(bytesOf))
    if (tree.root === root_hash) return tree
    throw new MerkleTreeError(
      `the leaves have the root ${tree.root || '""'}, not ${root_hash || '""'}: the tree was damaged or changed`,
    )
  }

  get leaves(): readonly Uint8Array[] {
    return this.#leaves
  }

  /** The root hash, or an empty string if the tree has no leaves. */
  get root(): string {
    return this.#levels.at(-1)?.[0] ?? ''
  }

  get depth(): number {
    return this.#levels.length
  }

  append(leaf: Uint8Array): MerkleTree {
    const leaves = [...this.leaves, leaf]
    const isFull = this.leaves.length === (this.#levels[0]?.length ?? 0)
    return isFull ? new MerkleTree(this.#sha256, leaves) : this.#replaced(leaves, leaves.length - 1)
  }

  /** @throws {RangeError} If there is no leaf at `index`. */
  update(index: number, leaf: Uint8Array): MerkleTree {
    this.#check(index)
    return this.#replaced(this.leaves.with(index, leaf), index)
  }

  /** @throws {RangeError} If there is no leaf at `index`. */
  remove(index: number): MerkleTree {
    this.#check(index)
    return new MerkleTree(this.#sha256, this.leaves.toSpliced(index, 1))
  }

  /** Returns the index of the leaf, or -1 if it is not in the tree. */
  indexOf(leaf: Uint8Array): number {
    const wanted = hexOf(leaf)
    return this.leaves.findIndex((known) => hexOf(known) === wanted)
  }

  /**
   * Returns the indexes at which the two trees have different leaves, or at which only one tree has
   * a leaf.
   */
  differences(other: MerkleTree): number[] {
    if (this.root === other.root) return []
    const mine = this.#levels[0] ?? []
    const theirs = other.#levels[0] ?? []
    const length = Math.max(this.leaves.length, other.leaves.length)
    const isDifferent = (index: number) =>
      index >= this.leaves.length || index >= other.leaves.length || mine[index] !== theirs[index]
    return Array.from({ length }, (_, index) => index).filter(isDifferent)
  }

  /**
   * Returns a tree with the leaves of this tree, followed by the leaves of `other` that this tree
   * does not contain.
   */
  merge(other: MerkleTree): MerkleTree {
    const known = new Set(this.leaves.map(hexOf))
    return new MerkleTree(this.#sha256, [
      ...this.leaves,
      ...other.leaves.filter((leaf) => !known.has(hexOf(leaf))),
    ])
  }

  /**
   * @throws {RangeError} If there is no leaf at `index`.
   * @throws {MerkleTreeError} If the leaf is empty.
   */
  proof(index: number): MerkleProof {
    this.#check(index)
    const leaf = this.leaves[index] as Uint8Array
    if (leaf.length === 0) throw new MerkleTreeError('Leaf data cannot be empty')
    const path: MerkleProof['proof_path'][number][] = []
    let at = index
    for (const level of this.#levels.slice(0, -1)) {
      const isLeft = at % 2 === 0
      path.push({ hash: level[isLeft ? at + 1 : at - 1] as string, is_right_sibling: isLeft })
      at >>= 1
    }
    return { leaf_index: index, leaf_data: hexOf(leaf), proof_path: path, root_hash: this.root }
  }

  /** Returns whether the proof is valid and has the root hash of this tree. */
  verify(proof: MerkleProof): boolean {
    return proof.root_hash === this.root && verifyMerkleProof(this.#sha256, proof)
  }

  toJSON(): MerkleTreeDocument {
    return { leaves: this.leaves.map(hexOf), root_hash: this.root, leaf_count: this.leaves.length }
  }

  /**
   * Builds the tree for `leaves`, which must differ from the leaves of this tree only at `index`.
   */
  #replaced(leaves: readonly Uint8Array[], index: number): MerkleTree {
    const leaf = leaves[index] as Uint8Array
    refusePadding(leaf)
    const tree = new MerkleTree(this.#sha256)
    tree.#leaves = leaves
    tree.#levels = withLeaf(this.#sha256, this.#levels, index, leaf)
    return tree
  }

  #check(index: number): void {
    if (Number.isInteger(index) && index >= 0 && index < this.leaves.length) return
    throw new RangeError(`there is no leaf ${index} in a tree of ${this.leaves.length}`)
  }
}

/**
 * Checks that the leaf of a proof belongs to a tree, without needing the tree itself. The check
 * uses the `root_hash` inside the proof, so you must also compare that with a root hash that you
 * trust.
 */
export function verifyMerkleProof(sha256: Sha256, proof: MerkleProof): boolean {
  if (proof.leaf_data === '' || !(proof.leaf_index >= 0)) return false
  let hash = leafHash(sha256, bytesOf(proof.leaf_data))
  for (const [height, { hash: sibling, is_right_sibling: isRight }] of proof.proof_path.entries()) {
    // The left and right turns of the path must agree with the leaf index.
    if (isRight !== (Math.floor(proof.leaf_index / 2 ** height) % 2 === 0)) return false
    hash = isRight ? innerHash(sha256, hash, sibling) : innerHash(sha256, sibling, hash)
  }
  return hash === proof.root_hash
}

function levelsOf(sha256: Sha256, leaves: readonly Uint8Array[]): string[][] {
  if (leaves.length === 0) return []
  let level = leaves.map((leaf) => leafHash(sha256, leaf))
  const width = 2 ** Math.ceil(Math.log2(leaves.length))
  while (level.length < width)
    level.push(leafHash(sha256, textBytes(`__PADDING_${level.length}__`)))
  const levels = [level]
  while (level.length > 1) {
    const below = level
    level = Array.from({ length: below.length / 2 }, (_, i) =>
      innerHash(sha256, below[2 * i] as string, below[2 * i + 1] as string),
    )
    levels.push(level)
  }
  return levels
}

/**
 * Returns the levels with one leaf replaced. Only the hashes on the path from that leaf to the root
 * change.
 */
function withLeaf(
  sha256: Sha256,
  levels: readonly (readonly string[])[],
  index: number,
  leaf: Uint8Array,
): string[][] {
  let hash = leafHash(sha256, leaf)
  return levels.map((level, height) => {
    const at = index >> height
    const changed = level.with(at, hash)
    if (level.length > 1)
      hash = innerHash(sha256, changed[at & ~1] as string, changed[at | 1] as string)
    return changed
  })
}

const PADDING = /^__PADDING_\d+__$/
const PADDING_BYTES_MAX = 40

function refusePadding(leaf: Uint8Array): void {
  if (
    leaf.length > PADDING_BYTES_MAX ||
    leaf[0] !== 95 ||
    !PADDING.test(new TextDecoder().decode(leaf))
  )
    return
  throw new MerkleTreeError(
    'a leaf has the form __PADDING_3__, which is reserved for the padding of trees',
  )
}

const LEAF = textBytes('leaf:')

function leafHash(sha256: Sha256, leaf: Uint8Array): string {
  const data = new Uint8Array(LEAF.length + leaf.length)
  data.set(LEAF)
  data.set(leaf, LEAF.length)
  return sha256(data)
}

function innerHash(sha256: Sha256, left: string, right: string): string {
  return sha256(textBytes(`internal:${left}:${right}`))
}

function textBytes(text: string): Uint8Array {
  return new TextEncoder().encode(text)
}

function hexOf(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')
}

function bytesOf(hex: string): Uint8Array {
  return Uint8Array.from(hex.match(/../g) ?? [], (digits) => Number.parseInt(digits, 16))
}
