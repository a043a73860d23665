// The types of the console.

/** The parameters in the page's address. */
type Params = Record<string, string | undefined>;

/** Draws a page of the console into an element. */
type Page = (page: HTMLElement, params: Params) => void;

/** A column of a table. */
type Column<Row> = [title: string, className: string, cell: (row: Row) => Child];

/** A field with the properties of bound. */
type BoundField = (HTMLInputElement | HTMLSelectElement) & { dataset: { param: string } };

/** A placement, with the texts that the stream list caches. */
type Stream = API.Placement & { title?: string; text?: string | null };

/** An event, with its position in the order of arrival and the text that the filter caches. */
type KeptEvent = API.Event & { order: number; text?: string };

/** The cluster's rates at a time in ms. */
type Sample = API.Rates & { at: number };

/** The page's copy of the cluster state. model.js explains the fields. */
interface Model {
  round: number;
  bases: Bases;
  write: boolean;
  connected: boolean | null;
  refused: Error | null;
  members: API.Member[];
  peerConfigs: API.PeerConfig[];
  config: API.Config | null;
  leader: string;
  undecided: string;
  alone: boolean;
  remedy: string;
  origins: Map<string, API.Origin>;
  pools: API.Pool[];
  loads: Map<string, API.Fullness>;
  heartbeat: string;
  refusedOrigins: API.RefusedRegistration[];
  streams: Map<string, Stream>;
  streamsLoaded: boolean;
  traffic: Map<string, API.StreamTraffic>;
  trouble: Map<string, API.HealthSummary>;
  troubleTotal: number;
  clients: API.Clients | undefined;
  peers: Map<string, API.PeerTraffic>;
  silent: string[];
  unlisted: number;
  streamEvents: KeptEvent[];
  clusterEvents: KeptEvent[];
  rates: Sample[];
}

// Some exist only while their page or the panel is shown. Those that code looks for at other times may be null.
interface Elements extends Record<
  'access' | 'banner' | 'detail' | 'empty' | 'head' | 'heading' | 'health' | 'history' | 'legend' | 'link' | 'list' | 'page' | 'player' | 'route'
  | 'rows' | 'scope' | 'sessions' | 'tabs' | 'title' | 'why', HTMLElement> {
  client: HTMLInputElement | null;
  dialog: HTMLDialogElement;
  filter: HTMLInputElement | null;
}

// A result of Promise.allSettled lacks either its value or its reason.
interface PromiseFulfilledResult<T> {
  reason?: undefined;
}

interface PromiseRejectedResult {
  value?: undefined;
}
