import { createHash } from 'node:crypto'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { sampled } from '../../../../test/support/sampled.ts'
import { compareClocks, incrementClock, mergeClocks } from '../vector-clock.ts'
import { MerkleTree, MerkleTreeError, verifyMerkleProof } from './merkle-tree.ts'

const sha256 = (data: Uint8Array): string => createHash('sha256').update(data).digest('hex')
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)
const treeOf = (...leaves: string[]): MerkleTree => new MerkleTree(sha256, leaves.map(bytes))

describe('a Merkle tree', () => {
  it('computes the same roots as other implementations', () => {
    expect(treeOf('one', 'two', 'three').root).toBe(
      '15b0b73162a287c0e45861740d192411ffe4be02e87b1f2125e80fdbd9e20b3f',
    )
    expect(treeOf('one').root).toBe(
      '4424f28dde4bc28ce39e293284adcbfb3d8ec216478c9277af07af0dccc6147f',
    )
    expect(treeOf('a', 'b', 'c', 'd', 'e').root).toBe(
      'd17ae211a4e135e712b58195d167cd8da6103d44f2084ef2ee6d0421ab1d12b4',
    )
    expect([
      treeOf('one', 'two', 'three').depth,
      treeOf('one').depth,
      treeOf().depth,
      treeOf().root,
    ]).toEqual([3, 1, 0, ''])
  })

  it('is accompanied by vector clocks that distinguish an explicit zero from a missing entry and never add a zero', () => {
    expect(compareClocks({ a: 1, b: 0 }, { a: 1 })).toBe('concurrent')
    expect([mergeClocks({ a: 1 }, { b: 2 }), incrementClock({}, 'a')]).toEqual([
      { a: 1, b: 2 },
      { a: 1 },
    ])
  })

  it('matches the recorded roots, and its proofs have one step per level above the leaves', () => {
    expect([treeOf('a').root, treeOf('a', 'b').root, treeOf('a', 'b', 'c', 'd').depth]).toEqual([
      'be418d81729b7591b82d047ca8cd6ad546fe924890d3b7e24c228af4c5b6ee14',
      'bf9f3696e0b7c1270a4619b9a07c49b6703be5000b99d81b3782955f9be73d7a',
      3,
    ])
    const tree = treeOf(...Array.from({ length: 100 }, (_, i) => `leaf ${i}`))
    for (let i = 0; i < 100; i++) {
      const proof = tree.proof(i)
      const [first, ...rest] = proof.proof_path as [
        (typeof proof.proof_path)[number],
        ...typeof proof.proof_path,
      ]
      expect([proof.proof_path.length, tree.verify(proof)]).toEqual([7, true])
      expect(tree.verify({ ...proof, leaf_data: `${proof.leaf_data}00` })).toBe(false)
      expect(tree.verify({ ...proof, proof_path: [{ ...first, hash: tree.root }, ...rest] })).toBe(
        false,
      )
      expect(verifyMerkleProof(sha256, { ...proof, root_hash: treeOf('a').root })).toBe(false)
    }
  })

  it('proves each of its leaves, and nothing else', async () => {
    expect(treeOf('a', 'b', 'c').proof(2)).toEqual({
      leaf_index: 2,
      leaf_data: '63',
      proof_path: [
        {
          hash: '715e78ef6875bbf39582f61ca1acab7d457917e78f05bf7024020cdfac956a26',
          is_right_sibling: true,
        },
        {
          hash: 'bf9f3696e0b7c1270a4619b9a07c49b6703be5000b99d81b3782955f9be73d7a',
          is_right_sibling: false,
        },
      ],
      root_hash: '0cf05058a1851f765e76d443acb5eeab2ea4631e80cbdc3c7f69bcd744fef5c2',
    })
    await fc.assert(
      fc.property(
        fc.array(fc.string({ minLength: 1 }), { minLength: 1, maxLength: 20 }),
        fc.nat(),
        (leaves, pick) => {
          const tree = treeOf(...leaves)
          const proof = tree.proof(pick % leaves.length)
          expect(tree.verify(proof)).toBe(true)
          expect(tree.verify({ ...proof, leaf_data: `${proof.leaf_data}00` })).toBe(false)
          expect(tree.verify({ ...proof, leaf_index: proof.leaf_index ^ 1 })).toBe(
            leaves.length === 1,
          )
          expect(tree.append(bytes('more')).verify(proof)).toBe(false)
        },
      ),
      { numRuns: 50 },
    )
    expect(() => treeOf().proof(0)).toThrow(RangeError)
    expect(() => treeOf('').proof(0)).toThrow('Leaf data cannot be empty')
  })

  it('can be modified, compared and merged leaf by leaf', () => {
    const tree = treeOf('a', 'b', 'c')
    expect(tree.update(1, bytes('x')).differences(tree)).toEqual([1])
    expect(tree.append(bytes('d')).differences(tree)).toEqual([3])
    expect(tree.remove(0).merge(treeOf('c', 'a')).root).toBe(treeOf('b', 'c', 'a').root)
    expect([tree.indexOf(bytes('c')), tree.indexOf(bytes('d'))]).toEqual([2, -1])
  })

  it('has the same hashes whether built at once or leaf by leaf, and needs only a few hashes to add a leaf', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.string({ minLength: 1 }), { maxLength: 20 }),
        fc.nat(),
        (leaves, pick) => {
          const grown = leaves.reduce((tree, leaf) => tree.append(bytes(leaf)), treeOf())
          expect([grown.root, grown.depth]).toEqual([
            treeOf(...leaves).root,
            treeOf(...leaves).depth,
          ])
          if (leaves.length === 0) return
          const at = pick % leaves.length
          expect(grown.update(at, bytes('other')).root).toBe(
            treeOf(...leaves.with(at, 'other')).root,
          )
        },
      ),
      { numRuns: sampled(50) },
    )
    let hashes = 0
    const counting = (data: Uint8Array): string => {
      hashes++
      return sha256(data)
    }
    const counted = new MerkleTree(
      counting,
      Array.from({ length: 1000 }, (_, i) => bytes(`leaf ${i}`)),
    )
    hashes = 0
    counted.append(bytes('one more'))
    expect(hashes).toBe(counted.depth)
  })

  it('is not needed to verify a proof, because its root is enough', () => {
    const proof = treeOf('a', 'b', 'c').proof(1)
    expect(verifyMerkleProof(sha256, proof)).toBe(true)
    expect(verifyMerkleProof(sha256, { ...proof, root_hash: treeOf('a', 'b').root })).toBe(false)
    expect(verifyMerkleProof(sha256, { ...proof, leaf_index: -1 })).toBe(false)
  })

  it('can be loaded only from an unmodified document', () => {
    const document = treeOf('a', 'b').toJSON()
    expect(document).toMatchObject({ leaves: ['61', '62'], leaf_count: 2 })
    expect(MerkleTree.fromDocument(sha256, document).root).toBe(document.root_hash)
    expect(() => MerkleTree.fromDocument(sha256, { ...document, leaves: ['61'] })).toThrow(
      MerkleTreeError,
    )
    // These different inputs would produce the same root.
    expect(() => treeOf('a', 'b', 'c', '__PADDING_3__')).toThrow(MerkleTreeError)
    expect(() =>
      MerkleTree.fromDocument(sha256, { ...treeOf('a', 'b', 'c').toJSON(), leaf_count: 4 }),
    ).toThrow('3 leaves, not 4')
  })
})
