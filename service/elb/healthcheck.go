package elb

import (
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"hive/fsm"
)

// trafficPort stands for the port on which each target gets its connections.
const trafficPort = "traffic-port"

// healthCheckAsked has the members about health checks that two requests have in common. What is nil stays as it is.
type healthCheckAsked struct {
	protocol           types.ProtocolEnum
	port, path         *string
	matcher            *types.Matcher
	enabled            *bool
	interval, timeout  *int32
	healthy, unhealthy *int32
}

// checkAsked changes health checks, or makes new ones with AWS's defaults. Source: "CreateTargetGroup", Elastic Load Balancing API Reference.
func checkAsked(x fsm.HealthCheck, in healthCheckAsked) (fsm.HealthCheck, error) {
	if in.enabled != nil && !*in.enabled {
		return x, unsuitable("Health checks cannot be disabled for targets of type 'instance' and 'ip'")
	}
	if x.Protocol == "" {
		x = fsm.HealthCheck{Protocol: fsm.ProtocolTCP, Interval: 30, Healthy: 5, Unhealthy: 2}
	}
	old := x.Protocol
	switch in.protocol {
	case "":
	case types.ProtocolEnumTcp, types.ProtocolEnumHttp, types.ProtocolEnumHttps:
		x.Protocol = string(in.protocol)
	default:
		return x, invalid("Health check protocol '%s' must be one of 'HTTP, HTTPS, TCP'", in.protocol)
	}
	if x.Protocol == fsm.ProtocolTCP {
		if in.path != nil || in.matcher != nil {
			return x, unsuitable("A health check path and a matcher require the health check protocol HTTP or HTTPS")
		}
		x.Path, x.Codes = "", ""
	} else if old == fsm.ProtocolTCP {
		x.Path, x.Codes = "/", "200-399"
	}
	if x.Timeout == 0 {
		x.Timeout = map[bool]int32{true: 6, false: 10}[x.Protocol == "HTTP"]
	}
	if in.port != nil && *in.port != trafficPort {
		n, err := strconv.ParseUint(*in.port, 10, 16)
		if err != nil || n == 0 {
			return x, invalid("Health check port '%s' must be 'traffic-port' or a number between 1 and 65535", *in.port)
		}
		x.Port = uint16(n)
	} else if in.port != nil {
		x.Port = 0
	}
	for to, value := range map[*int32]*int32{&x.Interval: in.interval, &x.Timeout: in.timeout, &x.Healthy: in.healthy, &x.Unhealthy: in.unhealthy} {
		if value != nil {
			*to = *value
		}
	}
	if x.Timeout > x.Interval {
		return x, invalid("Health check timeout '%d' must be smaller than or equal to the interval '%d'", x.Timeout, x.Interval)
	}
	if in.path != nil {
		if x.Path = *in.path; !strings.HasPrefix(x.Path, "/") || strings.ContainsFunc(x.Path, func(r rune) bool { return r <= ' ' || r > '~' }) {
			return x, invalid("Health check path '%s' must begin with '/' and have printable ASCII characters without spaces", x.Path)
		}
	}
	if in.matcher == nil {
		return x, nil
	}
	if in.matcher.GrpcCode != nil || in.matcher.HttpCode == nil {
		return x, unsuitable("A matcher for health checks must have an HttpCode, and no GrpcCode")
	}
	x.Codes = *in.matcher.HttpCode
	return x, checkCodes(x.Codes)
}

// checkCodes refuses what is no list of HTTP codes: "200-399", "200,202".
func checkCodes(text string) error {
	for _, part := range strings.Split(text, ",") {
		from, to, ranged := strings.Cut(part, "-")
		if !ranged {
			to = from
		}
		first, err := strconv.Atoi(from)
		last, err2 := strconv.Atoi(to)
		if err != nil || err2 != nil || first < 200 || last > 599 || first > last || len(from) != 3 || len(to) != 3 {
			return invalid("Health check matcher HTTP code '%s' must be within '200-599' inclusive", text)
		}
	}
	return nil
}

// checkPort returns the port of health checks, of a target if that has one.
func checkPort(x fsm.HealthCheck, target uint16) string {
	switch {
	case x.Port != 0:
		return strconv.Itoa(int(x.Port))
	case target != 0:
		return strconv.Itoa(int(target))
	}
	return trafficPort
}
