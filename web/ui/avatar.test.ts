import { expect, it } from 'vitest'
import { initials } from './avatar.tsx'

it('uses two letters of a Latin name, or the last Chinese character', () => {
  const names = ['Fern', 'Oleandra-Maximiliana van der Moos', 'Wren & Co', '小满', 'Émile ', 'X', '', '🎉 Ida']
  expect(names.map(initials)).toEqual(['FE', 'OM', 'WC', '满', 'ÉM', 'X', '', 'ID'])
})
