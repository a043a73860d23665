// The verdicts on a stream's health.

// troubles has a short name for each verdict that means trouble.
/** @type {Record<string, string | undefined>} */
export const troubles = {
  'encoder-stalls': 'encoder stalls',
  'encoder-network': 'encoder network',
  'origin-slow': 'origin slow',
  'peer-overloaded': 'peer overloaded',
  'viewers-slow': 'viewers slow',
  'cannot-tell': 'cause unknown',
};

// troubleName also names a verdict of a later release.
/** @type {(verdict: string) => string} */
export const troubleName = (verdict) => troubles[verdict] ?? verdict;
