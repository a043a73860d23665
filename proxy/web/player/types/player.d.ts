// The types of the player page. The console shares some of them.

/** The JSON of player.Ports. */
interface Ports {
  rtmp: string;
  http: string;
  api: string;
  srt: string;
  further?: Record<string, string>;
  edge: boolean;
  tls_only: string[] | null;
  hosts?: Record<string, string>;
}

/** The JSON of player.status. */
interface PeerStatus {
  ports: Ports;
  system: string;
  dev: boolean;
  no_origin: boolean;
  no_camera: boolean;
  protocols: string[];
  listed: boolean;
  streams: LiveStream[];
  more: boolean;
  heartbeat: string;
  refused: API.RefusedRegistration[] | null;
}

/** The JSON of address.Address. */
interface OfferedAddress {
  kind: string;
  listener: 'rtmp' | 'http' | 'api' | 'srt'; // or a key of Ports.further
  rest: string;
  partial?: boolean;
}

/** The JSON of address.offer. */
interface Offer {
  addresses: OfferedAddress[];
  srs?: boolean;
  type_out?: string;
}

/** What a player plays. srs means that advice about srs.conf applies. */
interface Source {
  protocol: string;
  url: string;
  srs?: boolean;
}

/** An edge in the JSON of /locate.json. */
interface LocatedEdge {
  addresses: { kind: string; url: string }[];
  locate: string;
}

/** The hosts at which a viewer can play. choose returns the URL for the next connection, and the others refer to its host. */
interface Hosts {
  choose: () => Promise<string>;
  current: () => string;
  avoid: () => void;
  shouldLeave: (isLost: boolean) => Promise<boolean>;
}

/** Without hosts, a player stays with its source. onUndecodable follows when it has given up because of a codec. */
interface PlayOptions {
  hosts?: Hosts;
  onUndecodable?: () => void;
}

interface LiveStream {
  stream: string;
}

/** scheme://host:port of each listener. It is empty if the listener is disabled, and missing until the peer answers. */
interface Bases {
  rtmp?: string;
  http?: string;
  rtc?: string;
  srt?: string;
  edge?: boolean;
}

/** The URLs of a stream, by the name of the protocol. */
type Addresses = Record<string, string>;

/** Reports a fatal error with a sentence and, if known, the HTTP status. */
type Failed = (text: string, status?: number, cause?: string) => void;

/** A session of WHIP or WHEP. end may be repeated. wasKicked asks the peer whether an operator has ended it. */
interface Resource {
  end: () => void;
  wasKicked: () => Promise<boolean>;
}

/** A stream that the page publishes. It outlives its connections. */
interface Publication {
  stream: string;
  urls: Addresses;
  whip: string;
  media: MediaStream;
  /** The current attempt. */
  resource?: Resource;
  /** The last attempt that was live. */
  lastLive?: Resource;
  isLive: boolean;
  /** Attempts in a row that have failed, and why the last one did. */
  failures: number;
  reason?: string;
}

/** Shows the state of a player. */
type Say = (text: string, failed?: boolean) => void;

/** What a player reports. undecodable takes a sentence about a codec; the other track may still play. */
interface PlayerReport {
  failed: Failed;
  undecodable: (text: string) => void;
}

/**
 * Starts to play. progress returns a number that changes while media arrives; the default is the video's clock.
 * doubt returns a sentence if a codec may be the reason for a missing picture, or ''. isLost says that the connection is dead.
 */
type Player = (video: HTMLVideoElement, url: string, report: PlayerReport, memory: PlayerMemory) => {
  stop: () => void;
  progress?: () => Promise<number>;
  isLost?: () => boolean;
  doubt?: () => string;
};

/** What a player keeps from one connection to the next. */
interface PlayerMemory {
  playlist?: string;
}

/** What one connection reports. It is stable when it has played for a while. */
interface AttemptEvents {
  say: Say;
  failed: Failed;
  giveUp: (text: string) => void;
  stable: () => void;
}

interface StreamForm extends HTMLFormElement {
  elements: HTMLFormControlsCollection & { stream: HTMLInputElement; key: HTMLInputElement };
}

interface Elements extends Record<
  'addresses' | 'console' | 'idle' | 'live' | 'obstacles' | 'offline' | 'open-publisher' | 'play' | 'publish-error' | 'publish-status'
  | 'published' | 'publisher' | 'screen' | 'sending' | 'setup' | 'stage' | 'status' | 'stop' | 'stop-playing', HTMLElement> {
  find: HTMLInputElement;
  form: StreamForm & { elements: { via: HTMLSelectElement } };
  preview: HTMLVideoElement;
  publish: StreamForm;
  video: HTMLVideoElement;
}
